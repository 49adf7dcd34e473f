/// The kinds of a step's instructions and the receivers of its messages, as a bit set.
///
/// The lower 32 bits are the kinds, the 16 above them the receivers. The bits are part of the
/// format of flight recordings.
package struct InstructionSummary: OptionSet, Hashable, Sendable {
  package let rawValue: UInt64

  package init(rawValue: UInt64) {
    self.rawValue = rawValue
  }

  package static var saveVote: InstructionSummary { InstructionSummary(rawValue: 1 << 0) }
  package static var appendEntries: InstructionSummary { InstructionSummary(rawValue: 1 << 1) }
  package static var truncate: InstructionSummary { InstructionSummary(rawValue: 1 << 2) }
  package static var purge: InstructionSummary { InstructionSummary(rawValue: 1 << 3) }
  package static var sendAppend: InstructionSummary { InstructionSummary(rawValue: 1 << 4) }
  package static var sendHeartbeat: InstructionSummary { InstructionSummary(rawValue: 1 << 5) }
  package static var requestVote: InstructionSummary { InstructionSummary(rawValue: 1 << 6) }
  package static var sendSnapshot: InstructionSummary { InstructionSummary(rawValue: 1 << 7) }
  package static var apply: InstructionSummary { InstructionSummary(rawValue: 1 << 8) }
  package static var snapshotWork: InstructionSummary { InstructionSummary(rawValue: 1 << 9) }
  package static var respond: InstructionSummary { InstructionSummary(rawValue: 1 << 10) }
  package static var rejectWrites: InstructionSummary { InstructionSummary(rawValue: 1 << 11) }
  package static var stop: InstructionSummary { InstructionSummary(rawValue: 1 << 12) }
  /// Any other instruction, such as storing the commit position.
  package static var other: InstructionSummary { InstructionSummary(rawValue: 1 << 13) }
  package static var requestPreVote: InstructionSummary { InstructionSummary(rawValue: 1 << 14) }
  package static var sendTransfer: InstructionSummary { InstructionSummary(rawValue: 1 << 15) }

  private static let names: [(InstructionSummary, String)] = [
    (.saveVote, "save vote"), (.appendEntries, "store entries"), (.truncate, "cut log"),
    (.purge, "purge log"), (.sendAppend, "send append"), (.sendHeartbeat, "send heartbeat"),
    (.requestVote, "request vote"), (.sendSnapshot, "send snapshot"), (.apply, "apply"),
    (.snapshotWork, "snapshot"), (.respond, "respond"), (.rejectWrites, "reject writes"),
    (.requestPreVote, "request pre-vote"), (.sendTransfer, "ask to take over"), (.stop, "stop"),
    (.other, "note"),
  ]

  /// The kinds in words.
  package var words: [String] {
    Self.names.filter { self.contains($0.0) }.map(\.1)
  }

  /// Whether a message of one of these kinds may have been sent to the node.
  ///
  /// Sixteen bits stand for the receivers, so nodes whose numbers differ by a multiple of 16 are
  /// not distinguished.
  package func sends(_ kinds: InstructionSummary, to node: NodeID) -> Bool {
    !self.isDisjoint(with: kinds) && self.rawValue & Self.receiver(node) != 0
  }

  @inline(__always)
  private static func receiver(_ node: NodeID) -> UInt64 { 1 << (32 + (node.rawValue & 15)) }

  /// The summary of one instruction.
  ///
  /// Inlined where an instruction is made, the switch costs nothing. A case with two patterns that
  /// bind a value prevents that.
  @inline(__always)
  init(of command: borrowing Instruction) {
    switch copy command {
    case .saveVote: self = .saveVote
    case .appendProposed, .appendReceived: self = .appendEntries
    case .truncate: self = .truncate
    case .purge: self = .purge
    case .adoptCluster, .noteCommitted: self = .other
    case .rejectProposed, .abandonWrites: self = .rejectWrites
    case .sendAppend(let peer, _, _, _, _): self.init(.sendAppend, to: peer)
    case .sendHeartbeat(let peer, _, _): self.init(.sendHeartbeat, to: peer)
    case .sendCommitNotice(let peer, _, _): self.init(.sendHeartbeat, to: peer)
    case .requestVote(let peer, _): self.init(.requestVote, to: peer)
    case .requestPreVote(let peer, _): self.init(.requestPreVote, to: peer)
    case .sendTransfer(let peer, _): self.init(.sendTransfer, to: peer)
    case .sendSnapshot(let peer, _, _, _): self.init(.sendSnapshot, to: peer)
    case .apply: self = .apply
    case .buildSnapshot, .receiveSnapshot, .installSnapshot: self = .snapshotWork
    case .respond: self = .respond
    case .stop: self = .stop
    }
  }

  @inline(__always)
  private init(_ kind: InstructionSummary, to peer: NodeID) {
    self.init(rawValue: kind.rawValue | Self.receiver(peer))
  }
}
