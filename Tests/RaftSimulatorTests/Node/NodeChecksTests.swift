import Raft
import TestPace
import Testing

@testable import RaftSimulator

@Suite("Checks of what clients received", .longRun)
struct NodeChecksTests {
  private static let first = SimulatedCommand(value: 1, key: 0, expected: nil)
  private static let second = SimulatedCommand(value: 2, key: 0, expected: nil)

  private static func lines(_ commands: SimulatedCommand...) -> [SimulatedMachine.Line] {
    commands.enumerated().map { index, command in
      SimulatedMachine.Line(
        index: LogIndex(UInt64(index + 1)), command: command, isEffective: true)
    }
  }

  private static func call(
    _ request: CallHistory.Invocation, _ outcome: CallHistory.Outcome, from begun: Int,
    to ended: Int?
  ) -> CallHistory.Call {
    CallHistory.Call(
      client: 1, node: 1, action: request, begun: begun, operations: [], ended: ended,
      outcome: outcome)
  }

  private static func done(_ index: UInt64, found: UInt64 = 0) -> CallHistory.Outcome {
    .written([.init(index: LogIndex(index), isEffective: true, found: found)])
  }

  /// Checks two writes in a row, and then a read with this outcome.
  private static func finding(ofLastRead outcome: CallHistory.Outcome) -> Finding? {
    NodeChecks(
      lines: Self.lines(Self.first, Self.second),
      calls: [
        Self.call(.write([Self.first]), Self.done(1), from: 0, to: 1),
        Self.call(.write([Self.second]), Self.done(2, found: 1), from: 2, to: 3),
        Self.call(.read(key: 0), outcome, from: 4, to: 5),
      ]
    ).violation()
  }

  @Test("Calls in the order of the log break nothing")
  func good() {
    #expect(Self.finding(ofLastRead: .read(2, at: 2)) == nil)
  }

  @Test("A write that was acknowledged and is not there is found")
  func lost() {
    let checks = NodeChecks(
      lines: [], calls: [Self.call(.write([Self.first]), Self.done(1), from: 0, to: 1)])
    #expect(checks.violation()?.evidence.hasPrefix("acknowledged and lost") == true)
  }

  @Test("A write that was rejected and took effect is found")
  func rejected() {
    let checks = NodeChecks(
      lines: Self.lines(Self.first),
      calls: [Self.call(.write([Self.first]), .rejected(.noQuorum), from: 0, to: 1)])
    #expect(checks.violation()?.evidence.hasPrefix("promised not to take effect") == true)
  }

  @Test("A command that is there twice is found")
  func twice() {
    let checks = NodeChecks(
      lines: Self.lines(Self.first, Self.first),
      calls: [Self.call(.write([Self.first]), .unknown, from: 0, to: 1)])
    #expect(checks.violation()?.evidence.hasSuffix("was applied twice") == true)
  }

  @Test("A command that nobody asked for is found")
  func phantom() {
    #expect(
      NodeChecks(lines: Self.lines(Self.first), calls: []).violation()?.evidence.hasSuffix(
        "was never asked for") == true)
  }

  @Test("A call without a response is found")
  func pending() {
    let checks = NodeChecks(
      lines: [], calls: [Self.call(.read(key: 0), .pending, from: 0, to: nil)])
    #expect(checks.violation()?.evidence.hasPrefix("no response") == true)
  }

  @Test("A read that does not see what was acknowledged before it began is found")
  func stale() {
    #expect(Self.finding(ofLastRead: .read(1, at: 1))?.property == .linearizability)
  }

  @Test("Commands of one write with another's between them are found")
  func torn() {
    let other = SimulatedCommand(value: 3, key: 1, expected: nil)
    let checks = NodeChecks(
      lines: Self.lines(Self.first, other, Self.second),
      calls: [
        Self.call(.write([Self.first, Self.second]), .unknown, from: 0, to: 3),
        Self.call(.write([other]), .unknown, from: 1, to: 2),
      ])
    #expect(checks.violation()?.evidence.hasPrefix("something came between") == true)
  }
}
