internal import Raft
internal import RaftHTTP
internal import RaftJSON

/// The response to an append: an outcome in the body, and header fields for the rest.
///
/// The body is `"Success"` if the logs agree through the end of the request,
/// `{"PartialSuccess":LogID|null}` if through an earlier position, `"Conflict"`, or
/// `{"HigherVote":Vote}`. The position of a conflict, the receiver's incarnation, the digest of its
/// state and the age of its oldest unsynced write are header fields. openraft's servers send none
/// of these fields.
struct AppendResponseShape {
  var response: AppendResponse
  /// The position of the request's last entry, or the one before its first.
  let end: LogID?
}

extension AppendResponseShape: JSONWritable {
  func write(to writer: inout JSONWriter) {
    switch self.response.outcome {
    case .matched(self.end): writer.string("Success")
    case .matched(let through): writer.variant("PartialSuccess", through)
    case .conflict: writer.string("Conflict")
    case .higherVote(let vote): writer.variant("HigherVote", vote)
    }
  }

  var headers: HTTPHeaders {
    var headers = HTTPHeaders()
    if let incarnation = self.response.incarnation {
      headers.append(RaftHeader.incarnation, incarnation.description)
    }
    if case .conflict(let rejected, let hint) = self.response.outcome {
      headers.append(RaftHeader.rejected, String(decoding: rejected.jsonBytes(), as: UTF8.self))
      headers.append(RaftHeader.hint, String(decoding: hint.jsonBytes(), as: UTF8.self))
    }
    if let digest = self.response.digest {
      headers.append(RaftHeader.digest, "\(digest.index):\(Hexadecimal.text(digest.value))")
    }
    if self.response.flushAge != 0 {
      headers.append(RaftHeader.flushAge, String(self.response.flushAge))
    }
    if let status = self.response.status {
      headers.append(
        RaftHeader.status, "\(status.time.nanoseconds):\(status.machineVersion):\(status.isPaused)")
    }
    if let room = self.response.status?.room {
      headers.append(RaftHeader.room, "\(max(0, room.forGrowth)):\(max(0, room.forDeletion))")
    }
    return headers
  }

  /// Reads the response to a request with entries after `previous` through `end`.
  init(
    json: JSONNode, headers: HTTPHeaders, previous: LogID?, end: LogID?
  ) throws(MessageFault) {
    self.end = end
    self.response = AppendResponse(
      outcome: try Self.outcome(json, headers, previous: previous, end: end),
      incarnation: try headers.incarnation(RaftHeader.incarnation),
      digest: try headers.single(
        RaftHeader.digest, as: "an index, a colon and sixteen hexadecimal digits", Self.digest),
      flushAge: try headers.number(RaftHeader.flushAge, as: UInt32.self) ?? 0)
    self.response.status = try headers.single(
      RaftHeader.status, as: "nanoseconds, a version and true or false, with colons", Self.status)
    let room = try headers.single(
      RaftHeader.room, as: "two numbers of bytes, with a colon", Self.room)
    self.response.status?.room = room
  }

  private static func room(_ text: String) -> DiskRoom? {
    let parts = text.split(separator: ":", omittingEmptySubsequences: false).map { Int($0) ?? -1 }
    guard parts.count == 2, parts.allSatisfy({ $0 >= 0 }) else { return nil }
    return DiskRoom(forGrowth: parts[0], forDeletion: parts[1])
  }

  private static func status(_ text: String) -> MemberStatus? {
    let parts = text.split(separator: ":", omittingEmptySubsequences: false)
    guard parts.count == 3, let time = UInt64(parts[0]), let version = UInt16(parts[1]),
      let isPaused = Bool(String(parts[2]))
    else { return nil }
    return MemberStatus(
      time: Timestamp(nanoseconds: time), machineVersion: version, isPaused: isPaused)
  }

  private static func outcome(
    _ json: JSONNode, _ headers: HTTPHeaders, previous: LogID?, end: LogID?
  ) throws(MessageFault) -> AppendOutcome {
    let name: String
    do throws(JSONError) {
      let variant = try JSONVariant(json)
      name = variant.name
      switch name {
      case "Success": return .matched(through: end)
      case "PartialSuccess": return .matched(through: try LogID?(json: try variant.required()))
      case "HigherVote": return .higherVote(try Vote(json: try variant.required()))
      case "Conflict": break
      default: throw variant.unknown("an outcome of an append, such as \"Success\"")
      }
    } catch {
      throw MessageFault(error)
    }
    guard try headers.single(RaftHeader.rejected) != nil else {
      return .conflict(rejected: previous, hint: previous.flatMap(Self.hint))
    }
    return .conflict(
      rejected: try headers.position(RaftHeader.rejected),
      hint: try headers.position(RaftHeader.hint))
  }

  /// The hint for a peer that sends none: the logs can only agree before `rejected`.
  ///
  /// The returned position has a later leader than all entries before `rejected`, so no log
  /// contains it. The leader therefore never takes it for a common entry, and searches backwards in
  /// growing steps.
  private static func hint(before rejected: LogID) -> LogID? {
    guard rejected.index > 0 else { return nil }
    return LogID(
      leader: LeaderID(term: rejected.leader.term.next, node: rejected.leader.node),
      index: LogIndex(rejected.index.rawValue - 1))
  }

  private static func digest(_ text: String) -> StateDigest? {
    let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let index = UInt64(parts[0]), String(index) == parts[0],
      index <= largestOrdinal, let value = Hexadecimal.number(parts[1])
    else { return nil }
    return StateDigest(index: LogIndex(index), value: value)
  }
}

extension AppendRequest {
  /// The position of the last entry, or the one before the first if there is none.
  var end: LogID? { self.entries.last?.lastLogID ?? self.header.previous }
}
