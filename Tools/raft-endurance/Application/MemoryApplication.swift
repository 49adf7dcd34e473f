import RaftService

/// The application with its state in memory.
struct MemoryApplication: ReplicatedState {
  typealias Event = Int
  typealias Effect = Delivery

  struct Write: ReplicatedOperation {
    let change: Change

    func apply(to state: inout MemoryApplication, in step: Step<MemoryApplication>) -> Bool {
      // Nothing fails in memory.
      (try? self.change.apply(to: &state, in: step)) ?? false
    }
  }

  struct Read: ReplicatedQuery {
    func run(on state: MemoryApplication) -> Counters { state.counters }
  }

  static let operations: Operations<Self> = ["write": Write.self, "read": Read.self]

  private var values = SortedMap<String, Int>()
  private var rows = SortedMap<Int, Int>()

  private var counters: Counters {
    var counters = Counters(self.values.map { ($0.key, $0.value) })
    counters[.rowSum] = self.rows.reduce(0) { $0 + $1.value }
    return counters
  }
}

extension MemoryApplication: CounterStorage {
  func value(of counter: Counter) -> Int { self.values[counter.rawValue] ?? 0 }

  mutating func add(_ amount: Int, to counter: Counter) {
    self.values[counter.rawValue, default: 0] += amount
  }

  mutating func setRow(_ index: Int, to value: Int) { self.rows[index] = value }
}

extension MemoryApplication: CounterApplication {
  static func operation(_ change: Change) -> Write { Write(change: change) }

  static func server(in directory: String, _ start: ServerStart) async throws -> RaftServer<Self> {
    try await RaftServer(Self(), start)
  }

  static func host(
    at address: String, in directory: String, peers: [String],
    configure: (inout RaftHostOptions) -> Void
  ) async throws -> RaftHost<Self> {
    try await RaftHost(
      at: address, in: directory, peers: peers, machine: { _ in Self() }, configure: configure)
  }

  static func counters(at server: RaftServer<Self>, _ consistency: ReadConsistency) async throws
    -> Counters
  {
    try await server.read(Read(), consistency: consistency)
  }

  static func counters(through client: RaftClient<Self>) async throws -> Counters {
    try await client.read(Read())
  }

  static func observeCounters(at server: RaftServer<Self>) -> ObservedValues<Counters> {
    server.observe { $0.counters }
  }
}
