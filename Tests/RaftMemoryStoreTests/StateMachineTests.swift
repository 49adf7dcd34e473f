import Raft
import RaftStoreTesting
import Testing

@Suite("The suite for state machines finds what is wrong with one")
struct StateMachineTests {
  static func suite(_ fault: MachineFault?) -> StateMachineSuite<SumMachine, [UInt8]> {
    StateMachineSuite(
      makingMachine: { SumMachine(fault: fault) },
      makingCommand: { number in [UInt8(number), UInt8(number % 7)] },
      observing: { $0.commands })
  }

  /// The names of the cases that fail, without that of real nodes.
  private static func findings(_ fault: MachineFault) async -> Set<String> {
    await self.findings(among: self.suite(fault).cases.dropLast())
  }

  static func findings(among rules: some Sequence<StateMachineCase>) async -> Set<String> {
    var names: Set<String> = []
    for rule in rules {
      do {
        try await rule.run()
      } catch {
        names.insert(error.caseName)
      }
    }
    return names
  }

  @Test("A machine without a fault keeps the rule", arguments: Self.suite(nil).cases)
  func conforms(_ rule: StateMachineCase) async throws {
    try await rule.run()
  }

  @Test("The fault of a machine is found", arguments: MachineFault.allCases)
  func findsFault(_ fault: MachineFault) async {
    let names = await Self.findings(fault)
    #expect(names.contains(fault.finder), "found only by \(names.sorted())")
  }

  @Test("Every case finds some fault")
  func everyCaseFinds() async {
    var names = Set(Self.suite(nil).cases.dropLast().map(\.id))
    for fault in MachineFault.allCases { names.subtract(await Self.findings(fault)) }
    names.subtract(await Self.findingsOfLossyEncoding())
    #expect(names.sorted() == [])
  }

  @Test("Real nodes find a replica whose state differs")
  func realNodesFind() async throws {
    let rule = try #require(Self.suite(.forgetsHalfInSnapshots).cases.last)
    let finding = await #expect(throws: StoreFinding.self) { try await rule.run() }
    #expect(finding?.expected.hasPrefix("state of node 2 after node 2 has joined") == true)
  }

  @Test("A command that loses a field in its encoding is found")
  func findsLossyEncoding() async {
    #expect(
      await Self.findingsOfLossyEncoding()
        == ["Commands have the same effect after they were encoded and decoded"])
  }

  private static func findingsOfLossyEncoding() async -> Set<String> {
    let suite = StateMachineSuite(
      makingMachine: { LossyMachine() }, makingCommand: { LossyMachine.Command(amount: $0) },
      observing: \.sum)
    return await self.findings(among: suite.cases.dropLast())
  }

  private struct LossyMachine: StateMachine, Codable {
    struct Command: Codable {
      var amount: Int = 0

      enum CodingKeys: CodingKey {}
    }

    var sum: Int = 0

    mutating func apply(_ command: Command, in context: ApplyContext) { self.sum += command.amount }
  }
}
