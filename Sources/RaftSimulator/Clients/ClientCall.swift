import RaftEngine

/// One request of a client, and its outcome.
struct ClientCall: Hashable {
  enum Kind: Hashable {
    case write
    case compareAndSet(expected: UInt64)
    case read
  }

  enum Outcome: Hashable {
    /// No response has arrived yet.
    case pending
    /// The command was applied; the register has this version now.
    case written(version: UInt64)
    /// A compare-and-set was applied and found another value than it expected.
    case mismatched(RegisterMachine.Register)
    /// The read found this.
    case found(RegisterMachine.Register)
    /// Rejected: it never takes effect.
    case rejected
    /// It may or may not take effect.
    case unknown

    /// The outcome for a drawing; a call that is pending has none yet.
    var end: TraceMark.CallEnd {
      switch self {
      case .written, .mismatched, .found: .answered
      case .rejected: .refused
      case .pending, .unknown: .unknown
      }
    }
  }

  /// The number of the call: its index in the run's table.
  let number: Int
  let kind: Kind
  let register: Int
  /// What is written: the number of the call, so that no two calls write the same.
  let value: UInt64
  /// The node that was asked.
  let node: NodeID
  /// When it was asked, in the order of all that clients saw.
  let asked: Int
  let askedAt: Int64
  /// When the response came, in the same order; `nil` if none came.
  var responded: Int?
  var outcome = Outcome.pending
  /// How often the command was committed.
  var commitCount = 0
}
