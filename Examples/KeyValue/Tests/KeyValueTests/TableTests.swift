import RaftStoreTesting
import Testing

@testable import keyvalue

private let suite = StateMachineSuite(
  makingMachine: { Table() },
  makingCommand: { number in
    number % 5 == 4
      ? .delete(key: "k\(number % 3)") : .put(key: "k\(number % 7)", value: "\(number)")
  },
  observing: \.values)

@Test(arguments: suite.cases)
func tableKeeps(_ rule: StateMachineCase) async throws {
  try await rule.run()
}
