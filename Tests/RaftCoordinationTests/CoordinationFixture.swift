import Raft
import RaftCoordination

/// Applies commands to a state as a log would, at chosen times.
struct CoordinationFixture {
  var coordination = Coordination()
  var index: UInt64 = 0
  /// Nanoseconds; may go back, as clocks do.
  var now: UInt64 = 1_000_000_000_000

  /// Applies a command.
  @discardableResult
  mutating func apply(
    _ command: Coordination.Command, after time: Duration = .zero
  ) throws -> Coordination.Response {
    self.index += 1
    self.now += UInt64(time / .nanoseconds(1))
    var writer = PayloadWriter()
    Coordination.encode(command, into: &writer)
    return self.coordination.apply(
      try Coordination.decode(PayloadReader(writer.bytes)),
      in: ApplyContext(
        logID: LogID(term: 1, node: 1, index: LogIndex(self.index)),
        timestamp: Timestamp(nanoseconds: self.now)))
  }

  /// Claims a name; returns the claim and, if it holds, the token.
  mutating func acquire(
    _ name: String, permits: Int = 1, lease: Duration = .seconds(10), isQueued: Bool = true,
    after time: Duration = .zero
  ) throws -> (claim: UInt64, token: UInt64?) {
    let request = Coordination.Acquisition(
      name, permits: permits, lease: lease, isQueued: isQueued)
    switch try self.apply(.acquire(request), after: time) {
    case .holds(let claim, let token): return (claim, token)
    case .waits(let claim): return (claim, nil)
    case let response: throw Unexpected(response: response)
    }
  }

  /// Puts the state through a snapshot.
  mutating func restart() throws {
    var writer = PayloadWriter()
    writer.encode(self.coordination)
    var reader = PayloadReader(writer.bytes)
    self.coordination = try reader.decode()
  }

  struct Unexpected: Error {
    let response: Coordination.Response
  }
}
