/// The facts of an input, as a few numbers.
///
/// Their meaning depends on the kind; `FORMATS.md` has the table. `FlightEvent+Description` reads
/// them.
package struct FlightEvent: Hashable, Sendable {
  /// The number of words.
  static let wordCount = 6

  /// The kind's number, which a later build may have added.
  package let kindNumber: UInt8
  private(set) var flags: UInt8 = 0
  private var hasPeer = false
  private(set) var peer: UInt64 = 0
  /// The words; the last two of the vector stay 0.
  var words = SIMD8<UInt64>(repeating: 0)

  init(_ kind: FlightKind) {
    self.kindNumber = kind.rawValue
  }

  /// The kind; `nil` if a later build added it.
  package var kind: FlightKind? { FlightKind(rawValue: self.kindNumber) }

  /// The other node that this is about, such as a message's sender.
  package var peerID: NodeID? { self.hasPeer ? NodeID(self.peer) : nil }

  /// The word with the kind and the flags.
  var head: UInt64 {
    UInt64(self.kindNumber) | UInt64(self.flags) << 8 | (self.hasPeer ? 1 << 16 : 0)
  }

  init(head: UInt64, peer: UInt64, words: ArraySlice<UInt64>) {
    self.kindNumber = UInt8(truncatingIfNeeded: head)
    self.flags = UInt8(truncatingIfNeeded: head >> 8)
    self.hasPeer = head & 1 << 16 != 0
    self.peer = peer
    for (index, word) in words.prefix(Self.wordCount).enumerated() { self.words[index] = word }
  }

  // MARK: Parts

  /// Sets a flag; flag 0 says that a vote is committed, or what the kind defines.
  mutating func setFlag(_ flag: Bool, _ number: UInt8 = 0) {
    if flag { self.flags |= 1 << number }
  }

  func flag(_ number: UInt8 = 0) -> Bool { self.flags & 1 << number != 0 }

  mutating func set(peer: NodeID) {
    self.hasPeer = true
    self.peer = peer.rawValue
  }

  mutating func set(_ vote: Vote, at index: Int) {
    self.words[index] = vote.leader.term.rawValue
    self.words[index + 1] = vote.leader.node.rawValue
    self.setFlag(vote.isCommitted)
  }

  func vote(at index: Int) -> Vote {
    Vote(
      leader: LeaderID(term: Term(self.words[index]), node: NodeID(self.words[index + 1])),
      isCommitted: self.flag())
  }

  mutating func set(_ logID: LogID?, at index: Int) {
    guard let logID else { return }
    self.words[index] = logID.leader.term.rawValue
    self.words[index + 1] = logID.leader.node.rawValue
    self.words[index + 2] = logID.index.rawValue &+ 1
  }

  func logID(at index: Int) -> LogID? {
    LogID(
      recordedTerm: self.words[index], node: self.words[index + 1], next: self.words[index + 2])
  }

  /// Sets an index and its term, where there is no room for the node.
  mutating func set(position logID: LogID?, index: Int, term: Int) {
    guard let logID else { return }
    self.words[index] = logID.index.rawValue &+ 1
    self.words[term] = logID.leader.term.rawValue
  }
}

extension LogID {
  /// Reads a position; `nil` if there is none.
  init?(recordedTerm term: UInt64, node: UInt64, next: UInt64) {
    guard next > 0 else { return nil }
    self.init(term: Term(term), node: NodeID(node), index: LogIndex(next - 1))
  }
}
