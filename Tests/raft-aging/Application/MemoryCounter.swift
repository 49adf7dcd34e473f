import RaftService

/// The counter as a state in memory.
struct MemoryCounter: ReplicatedState {
  typealias Event = Int
  typealias Effect = Delivery

  struct Apply: ReplicatedOperation {
    let request: Request

    func apply(to counter: inout MemoryCounter, in step: Step<MemoryCounter>) throws(Rejection)
      -> Int
    {
      try self.request.act(in: step, count: Self(request: .count))
      counter.count += 1
      return counter.count
    }
  }

  struct Read: ReplicatedQuery {
    func run(on counter: MemoryCounter) -> Int { counter.count }
  }

  static let operations: Operations<Self> = ["apply": Apply.self, "read": Read.self]

  var count = 0
}

extension MemoryCounter: CounterMachine {
  static func ownActivities(on deployment: some Deployment<Self>) -> [Activity] { [] }

  static var diskCapacity: Int? { nil }

  static func make(in directory: String) -> Self { Self() }

  static func command(_ request: Request) -> AnyOperation<Self> {
    AnyOperation(Apply(request: request))
  }

  static func count(in response: OperationResult) throws -> Int {
    try OperationResult.get(Apply.self, from: response)
  }

  static func count(at server: RaftServer<Self>, _ consistency: ReadConsistency) async throws -> Int
  {
    try await server.read(Read(), consistency: consistency)
  }

  static func count(by client: RaftClient<Self>) async throws -> Int {
    try await client.read(Read())
  }

  static func counts(at server: RaftServer<Self>) -> ObservedValues<Int> { server.observe(Read()) }
}
