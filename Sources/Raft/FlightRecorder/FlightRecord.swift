/// A recorded step of an engine.
package struct FlightRecord: Hashable, Sendable {
  /// The engine's state after a step.
  package struct State: Hashable, Sendable {
    package let role: ServerState
    package let vote: Vote
    /// Whether the node knew a leader, which is the node of the vote.
    package let isLeaderKnown: Bool
    package let durable: LogIndex?
    package let last: LogID?
    package let committed: LogID?
    package let applied: LogID?
    package let purged: LogID?
    /// The position of the effective membership.
    package let membership: LogID?
    /// The last entry that the newest snapshot contains.
    package let snapshot: LogIndex?
    /// The kinds of instructions that the step produced.
    package let commands: InstructionSummary

    /// The leader that this node knew.
    package var leader: NodeID? { self.isLeaderKnown ? self.vote.leader.node : nil }
  }

  /// The record's number among all that were written.
  package let sequence: UInt64
  /// When the step began, on the node's own clock.
  package let time: Instant
  /// The input.
  package let input: FlightEvent
  /// The state after the step; `nil` if the process ended during the step.
  package let state: State?

  /// Reads a record from its words; `nil` if they are not a valid one.
  init?(_ words: ArraySlice<UInt64>) {
    typealias Location = FlightLayout.Record
    let words = Array(words)
    var check = FlightLayout.Check(salt: FlightLayout.inputSalt)
    for word in words[..<Location.inputCheck] { check.add(word) }
    guard words[Location.sequence] > 0, words[Location.inputCheck] == check.sum else { return nil }
    self.sequence = words[Location.sequence]
    self.time = Instant(nanoseconds: Int64(bitPattern: words[Location.time]))
    self.input = FlightEvent(
      head: words[Location.kind], peer: words[Location.peer],
      words: words[Location.facts..<Location.inputCheck])
    self.state = State(words)
  }
}

extension FlightRecord.State {
  fileprivate init?(_ words: [UInt64]) {
    typealias Location = FlightLayout.Record
    var check = FlightLayout.Check(salt: FlightLayout.stateSalt &+ words[Location.sequence])
    for word in words[Location.role..<Location.stateCheck] { check.add(word) }
    guard words[Location.stateCheck] == check.sum,
      let role = ServerState(rawValue: UInt8(truncatingIfNeeded: words[Location.role]))
    else { return nil }
    func logID(at position: Int) -> LogID? {
      LogID(recordedTerm: words[position], node: words[position + 1], next: words[position + 2])
    }
    func index(_ next: UInt64) -> LogIndex? { next == 0 ? nil : LogIndex(next - 1) }
    self.role = role
    self.vote = Vote(
      leader: LeaderID(
        term: Term(words[Location.voteTerm]), node: NodeID(words[Location.voteNode])),
      isCommitted: words[Location.role] & 1 << 8 != 0)
    self.isLeaderKnown = words[Location.role] & 1 << 9 != 0
    self.durable = index(words[Location.durable])
    self.last = logID(at: Location.last)
    self.committed = logID(at: Location.committed)
    self.applied = logID(at: Location.applied)
    self.purged = logID(at: Location.purged)
    self.membership = logID(at: Location.membership)
    self.snapshot = index(words[Location.snapshot])
    self.commands = InstructionSummary(rawValue: words[Location.role] >> 16)
  }
}
