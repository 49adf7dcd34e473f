import Raft
import RaftCoordination
import RaftSessions
import Testing

@testable import RaftSimulator

@Suite("Checks of sessions and locks: what clients and resources see")
struct CoordinationCheckTests {
  /// A machine that gets commands of one session, a second apart, with the record of it.
  private struct Log {
    let record = CoordinationRecord(SessionMachine(Coordination()))
    var machine = SessionMachine(Coordination())
    var index: UInt64 = 0

    mutating func write(_ command: Coordination.Command) throws -> Coordination.Response? {
      if self.index == 0 { _ = try self.apply(.open(lifetime: .seconds(100))) }
      let location = SessionCommand<Coordination.Command>.Place(
        SessionID(1), serial: self.index, settled: self.index)
      guard case .done(let response) = try self.apply(.once(command, location)) else { return nil }
      return response
    }

    private mutating func apply(
      _ command: SessionCommand<Coordination.Command>
    ) throws -> SessionResponse<Coordination.Response> {
      self.index += 1
      let context = ApplyContext(
        logID: LogID(term: 1, node: 1, index: LogIndex(self.index)),
        timestamp: Timestamp(nanoseconds: self.index * 1_000_000_000))
      let response = try self.machine.apply(command, in: context)
      try self.record.applied(command, response, in: context, leaving: self.machine.machine)
      return response
    }

    mutating func acquire() throws -> UInt64 {
      let request = Coordination.Acquisition("lock/a", lease: .milliseconds(500))
      guard case .holds(_, let token) = try self.write(.acquire(request)) else { return 0 }
      return token
    }
  }

  @Test("A resource rejects an earlier holder, and is never to reject the present one")
  func resource() throws {
    var log = Log()
    let first = try log.acquire()
    let earlier = log.record.state
    let second = try log.acquire()
    func present(_ token: UInt64, in state: Coordination) throws -> Bool {
      try log.record.tokens.present(token, of: "lock/a", heldIn: state)
    }
    #expect(try present(first, in: log.record.state))
    #expect(try present(second, in: log.record.state))
    #expect(try !present(first, in: log.record.state))
    // As if the first one still held the lock.
    #expect(throws: Finding.self) { try present(first, in: earlier) }
    #expect(throws: Finding.self) { try present(second + 7, in: log.record.state) }
  }

  @Test("Clients that work under one lock at once are found")
  func works() throws {
    var permits = HeldPermits()
    try permits.workBegan(under: "lock/a")
    permits.workEnded(under: "lock/a")
    try permits.workBegan(under: "lock/a")
    #expect(throws: Finding.self) { try permits.workBegan(under: "lock/a") }
  }

  @Test("Responses without an effect, and effects that nobody asked for, are found at the end")
  func responses() throws {
    let command = Coordination.Command.commit(.init([.put("k", [1])]))
    var log = Log()
    let response = try #require(try log.write(command))
    let once = log.record.once
    func verdict(_ outcomes: ExactlyOnce.Outcome...) -> String? {
      var once = once
      for outcome in outcomes { once.recordOutcome(outcome, of: command) }
      do throws(Finding) {
        try once.ended(with: log.machine.machine)
        return nil
      } catch {
        return error.evidence
      }
    }
    #expect(verdict(.responded(response)) == nil)
    #expect(verdict(.unknown, .notWritten) == nil)
    #expect(verdict(.notWritten)?.hasSuffix("more often than it was asked for") == true)
    #expect(
      verdict(.responded(response), .responded(response))?.hasSuffix("no such effect") == true)
  }
}
