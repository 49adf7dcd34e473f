import RaftService
import RaftTesting
import TestPace
import Testing

@testable import RaftCluster

#if DEBUG
@Suite("The state beside a machine")
struct MachineHolderTests {
  private struct Sum: ReplicatedState {
    struct Add: ReplicatedOperation {
      func apply(to sum: inout Sum, in step: Step<Sum>) { sum.value += 1 }
    }

    static let operations: Operations<Sum> = ["add": Add.self]
    var value = 0
  }

  /// Looks a key up with the machine, and then perhaps in a table that it has kept, or in the state.
  private static func lookUp(thenWithoutMachine way: String) async throws {
    try await TestCluster.run(Sum(), servers: 1) { cluster in
      let server = try await cluster.leader
      try await server.write(Sum.Add(), key: "k")
      let applier = server.forwarding.applier
      let keys = try await server.node.inspect { _ in applier.state.keys }
      #expect(try await server.node.inspect { _ in keys.record(of: "k", at: .epoch) != nil })
      if way == "table" { _ = keys.record(of: "k", at: .epoch) }
      if way == "state" { _ = applier.coordination }
    }
  }

  @Test(
    "It traps for a caller that lacks the machine", .exitsProcess, arguments: ["table", "state"])
  func traps(way: String) async throws {
    try await Self.lookUp(thenWithoutMachine: "")
    let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
      [way = way as String] in try await Self.lookUp(thenWithoutMachine: way)
    }
    let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    #expect(text.contains("the caller lacks the machine"))
  }
}
#endif
