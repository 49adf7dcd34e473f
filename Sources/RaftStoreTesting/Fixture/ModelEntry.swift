package import Raft
internal import RaftPlatform

/// An entry of the model, or one read from a store or received from a transport.
package struct ModelEntry: Equatable, Sendable {
  let logID: LogID
  let kind: EntryKind
  let timestamp: Timestamp
  let membership: Membership?
  let payload: ArraySlice<UInt8>

  /// The entries of a slice, one by one.
  static func list(_ slice: EntrySlice) -> [ModelEntry] {
    let run = slice.chunk.run
    return (0..<slice.count).map { offset in
      let index = slice.first + offset
      return ModelEntry(
        logID: LogID(leader: run.leader, index: index), kind: run.kind, timestamp: run.timestamp,
        membership: run.membership, payload: slice.payload(at: index))
    }
  }

  /// Throws a deviation that names the first difference.
  func expectSame(_ found: ModelEntry) throws {
    let location = "entry \(self.logID.index)"
    try expect(found.logID, is: self.logID, "position of \(location)")
    try expect(found.kind, is: self.kind, "kind of \(location)")
    try expect(
      found.timestamp.nanoseconds, is: self.timestamp.nanoseconds,
      "nanoseconds in the timestamp of \(location)")
    guard found.membership == self.membership else {
      throw ExpectationFailure(
        expected: "membership of \(location): \(Self.wholly(self.membership))",
        found: "membership of \(location): \(Self.wholly(found.membership))")
    }
    try expect(found.payload.count, is: self.payload.count, "bytes of payload of \(location)")
    guard let offset = Self.firstDifference(self.payload, found.payload) else { return }
    try expect(
      found.payload[found.payload.startIndex + offset],
      is: self.payload[self.payload.startIndex + offset], "payload byte \(offset) of \(location)")
  }

  /// A membership with the fields that its own description omits.
  private static func wholly(_ membership: Membership?) -> String {
    guard let membership else { return "none" }
    let members = membership.members.map { member in
      let metadata = member.metadata.sorted { $0.key < $1.key }
        .map { "\($0.key)=\($0.value)" }.joined(separator: ",")
      let run = member.incarnation.map(String.init(describing:)) ?? "-"
      return "\(member) \"\(member.name)\" {\(metadata)} \(run) \(member.role)"
        + (member.isPromotedWhenCaughtUp ? " promoted when caught up" : "")
    }
    return "\(membership), leaving \(membership.leavingRule), terms \(membership.terms), "
      + members.joined(separator: "; ")
  }

  /// The first difference of two payloads of the same length.
  private static func firstDifference(
    _ one: ArraySlice<UInt8>, _ other: ArraySlice<UInt8>
  ) -> Int? {
    one.withUnsafeBytes { left in
      other.withUnsafeBytes { right in
        guard let one = left.baseAddress, let other = right.baseAddress,
          memcmp(one, other, left.count) != 0
        else { return nil }
        return left.indices.first { left[$0] != right[$0] }
      }
    }
  }
}

extension ModelEntry: CustomStringConvertible {
  package var description: String {
    "\(self.kind) \(self.logID) of \(self.timestamp.nanoseconds) with \(self.payload.count) bytes "
      + "\(self.payload.prefix(8))" + (self.membership.map { " and \($0)" } ?? "")
  }
}

extension AppendRequest {
  /// The entries one by one, however they are split into slices and chunks.
  package var plainEntries: [ModelEntry] { self.entries.flatMap(ModelEntry.list) }
}
