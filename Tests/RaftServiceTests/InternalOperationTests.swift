import RaftService
import RaftTesting
import Testing

@Suite("Operations that are listed as internal")
struct InternalOperationTests {
  private struct Counter: ReplicatedState {
    static let operations: Operations<Counter> = [
      "former": Add.self, "add": InternalOperation<Add>.self, "later": Later.self,
      "any": Wrapper.self, "read": Read.self, "secret": InternalOperation<Secret>.self,
    ]
    var value = 0
  }

  private struct Add: ReplicatedOperation {
    func apply(to counter: inout Counter, in step: Step<Counter>) { counter.value += 1 }
  }

  private struct Later: ReplicatedOperation {
    func apply(to counter: inout Counter, in step: Step<Counter>) {
      step.schedule(Add(), after: .seconds(10))
    }
  }

  private struct Wrapper: ReplicatedOperation {
    let command: AnyOperation<Counter>

    func apply(to counter: inout Counter, in step: Step<Counter>) {
      step.schedule(self.command, after: .zero)
    }
  }

  private struct Read: ReplicatedQuery {
    func run(on counter: Counter) -> Int { counter.value }
  }

  private struct Secret: ReplicatedQuery {
    func run(on counter: Counter) -> Int { counter.value }
  }

  @Test("Servers and timers apply one")
  func applying() async throws {
    try await TestCluster.run(Counter()) { cluster in
      try await cluster.follower.write(Add())
      try await cluster.client().write(Later())
      try await cluster.advance(by: .seconds(9))
      #expect(try await cluster.client().read(Read()) == 1)
      try await cluster.advance(by: .seconds(2))
      #expect(try await cluster[1].observe(Secret()).first { _ in true } == 2)
    }
  }

  @Test("A client can send it under none of its names, nor within another operation")
  func clients() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let client = cluster.client()
      let errors = [
        await #expect(throws: ClusterError.self) { try await client.write(Add()) },
        await #expect(throws: ClusterError.self) {
          try await client.write(Wrapper(command: AnyOperation(Add())))
        },
        await #expect(throws: ClusterError.self) { try await client.read(Secret()) },
      ]
      for error in errors {
        #expect(error?.kind == .invalid && error?.message.contains("is internal") == true)
      }
      try await cluster.advance(by: .seconds(1))
      #expect(try await client.read(Read()) == 0)
    }
  }
}
