import Raft
import RaftHTTPTransport
import RaftJSON
import RaftSessions

/// The map's response to a command or a read: `{"value":{…}}` or `{"value":null}`.
struct KVResponse: Equatable, Sendable {
  /// The part of a response that only some commands have.
  enum Detail: Equatable, Sendable {
    /// Whether the conditions of a transaction held, and the result of each operation: the value that
    /// was set, deleted or asked for.
    case transaction(isMet: Bool, results: [VersionedValue?])
    /// The session that was opened.
    case session(SessionID)
    /// Why a command of a session has no response.
    case rejection(SessionRefusal)
  }

  /// The current value of the key; `nil` if there is none, or if a compare-and-set met another version.
  ///
  /// Of a transaction, the first result.
  let value: VersionedValue?
  let addition: Detail?
  /// How many of ``values`` are written in full; see ``ResponseBudget``.
  var fullCount = Int.max
  /// The estimated length of the JSON text; 0 unless a ``ResponseBudget`` has measured it.
  var textBytes = 0

  /// The values in the order of the JSON text.
  var values: [VersionedValue?] {
    guard case .transaction(_, let results) = self.addition else { return [self.value] }
    return [self.value] + results
  }

  /// A response.
  init(value: VersionedValue?, addition: Detail? = nil) {
    self.value = value
    self.addition = addition
  }
}

extension KVResponse: JSONShape {
  /// Reads `{"value":…}`, with `"succeeded"` and `"results"`, `"session"`, or `"refused"`.
  init(json: JSONNode) throws(JSONError) {
    self.value = try json.optional("value", as: VersionedValue.self)
    if let results = try json.optional("results") {
      var values: [VersionedValue?] = []
      for result in try results.elements() {
        values.append(try result.optional("value", as: VersionedValue.self))
      }
      self.addition = .transaction(isMet: try json["succeeded"].bool(), results: values)
    } else if let session = try json.optional("session") {
      self.addition = .session(SessionID(try session.uint64()))
    } else if let rejection = try json.optional("refused") {
      guard let known = SessionRefusal(rawValue: try rejection.string()) else {
        throw rejection.mismatch(expected: "the reason for a rejection")
      }
      self.addition = .rejection(known)
    } else {
      self.addition = nil
    }
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      self.write(self.value, at: 0, to: &writer)
      switch self.addition {
      case nil: break
      case .transaction(let isMet, let results):
        writer.member("succeeded", isMet)
        writer.member("results") { writer in
          writer.array(results.indices) { writer, index in
            writer.object { self.write(results[index], at: index + 1, to: &$0) }
          }
        }
      case .session(let session): writer.member("session", session.rawValue)
      case .rejection(let rejection): writer.member("refused", rejection.rawValue)
      }
    }
  }

  /// An omitted value has no member `value`, so that no client takes it for an empty or absent one.
  private func write(_ value: VersionedValue?, at index: Int, to writer: inout JSONWriter) {
    guard index >= self.fullCount, let value, value.value.utf8.count > ResponseBudget.freeBytes
    else { return writer.member("value", value) }
    writer.member("value") { writer in
      writer.object { writer in
        writer.member("omitted_bytes", value.value.utf8.count)
        writer.member("version", value.version)
        if let expiry = value.expiry { writer.member("expires_ms", expiry) }
      }
    }
  }
}

/// The result of a write: the response, and the position of the command.
struct KVReceipt: Equatable, Sendable {
  /// The position of the command.
  let logID: LogID
  /// The response.
  let response: KVResponse
}

extension KVReceipt: SizedResponse {
  /// A size that no session keeps; all larger ones count as this.
  private static let oversize = 16 << 20 + 1

  /// About the length of the JSON text; the same before and after a snapshot.
  var byteCount: Int {
    guard let addition = self.response.addition else {
      return min(32 + (self.response.value?.escapedByteCount ?? 0), Self.oversize)
    }
    let values = self.response.values
    guard addition != .rejection(.responseDiscarded),
      values.reduce(0, { $0 + ($1?.value.utf8.count ?? 0) }) < Self.oversize
    else { return Self.oversize }
    return min(values.reduce(0) { $0 + 32 + ($1?.escapedByteCount ?? 0) }, Self.oversize)
  }
}

/// Sessions keep receipts as JSON text, with the members of a response to `/write`.
///
/// Sessions of a log from an earlier release have no size limit. Their oversized receipts are stored
/// with `"data":{"value":null,"discarded":true}`, which that release can read too.
extension KVReceipt: Codable {
  init(from decoder: any Decoder) throws {
    let root = try JSONDocument(decoder.singleValueContainer().decode(String.self)).root
    let response = try ClientWriteResponse<KVResponse>(json: root)
    let isDiscarded = try root["data"].optional("discarded") != nil
    self.init(
      logID: response.logID,
      response: isDiscarded
        ? KVResponse(value: nil, addition: .rejection(.responseDiscarded)) : response.data)
  }

  func encode(to encoder: any Encoder) throws {
    func text(_ data: some JSONShape & Sendable) -> String {
      let response = ClientWriteResponse(logID: self.logID, data: data, membership: nil)
      return String(decoding: response.jsonBytes(), as: UTF8.self)
    }
    var container = encoder.singleValueContainer()
    try container.encode(
      self.byteCount < Self.oversize
        ? text(self.response) : text(["value": .null, "discarded": .bool(true)] as JSON))
  }
}
