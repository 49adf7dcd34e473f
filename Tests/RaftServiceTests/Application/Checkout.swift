import RaftConcurrency
import RaftService
import RaftTesting

/// An application that charges cards, and records the outcome that each completion gets.
struct Checkout: ReplicatedState {
  typealias Effect = Charge
  typealias Cluster = TestCluster<RaftServer<Checkout>>

  struct Charge: Codable {
    var name: String
    /// How long each attempt takes.
    var seconds: Double = 0
    /// How many of its first attempts fail.
    var failureCount: Int = 0
    var receiptLength: Int?
    var padding: String = ""
    var queue: String?
    var concurrency: Int = 2
    var capacity: Int?
    var attempts: Int?
    var isKept: Bool = false
    /// The names of further charges, each of which the completion of the one before asks for.
    var chain: [String] = []
  }

  enum Act: ReplicatedOperation {
    case charge([Charge])
    /// Asks for the charge by a timer.
    case later(Charge)
    /// Asks for the charge each second, under a new name.
    case repeating(Charge)
    case cancel(String, keepsCompletion: Bool = true)
    case settle(String, chain: [String])

    func apply(to checkout: inout Checkout, in step: Step<Checkout>) {
      switch self {
      case .charge(let charges):
        for charge in charges { Self.request(charge, in: step) }
      case .later(let charge): step.schedule(Act.charge([charge]), after: .seconds(1))
      case .repeating(var charge):
        step.schedule(self, every: .seconds(1), id: charge.name)
        charge.name += " \(step.now.nanoseconds)"
        Self.request(charge, in: step)
      case .cancel(let name, keepsCompletion: true): step.cancelEffect(name)
      case .cancel(let name, keepsCompletion: false):
        step.cancelEffect(name, keepingCompletion: false)
      case .settle(let name, let chain):
        guard let outcome = step.effectOutcome else { return }
        let receipt: String? = try? outcome.value(as: String.self)
        checkout.ends.append(
          "\(name) \(outcome.status) \(outcome.attemptCount)" + (outcome.isKept ? " kept" : "")
            + (receipt.map { " \($0)" } ?? ""))
        if let next = chain.first {
          Self.request(Charge(name: next, chain: Array(chain.dropFirst())), in: step)
        }
      }
    }

    private static func request(_ charge: Charge, in step: Step<Checkout>) {
      let queue: EffectQueue? = charge.queue.map {
        EffectQueue($0, concurrency: charge.concurrency, capacity: charge.capacity)
      }
      step.perform(
        charge, name: charge.name, queue: queue,
        retries: EffectRetries(
          attempts: charge.attempts, pause: .seconds(10), keepsGivenUp: charge.isKept),
        then: Act.settle(charge.name, chain: charge.chain))
    }
  }

  /// What the payment service has seen.
  final class Provider: Sendable {
    private struct State {
      var calls: [(name: String, id: String)] = []
      var cut: [String] = []
      var charged: [String] = []
    }

    private struct Declined: Error {}

    private let state = Guarded(State())

    var calls: [String] { self.state.withLock { $0.calls.map(\.name) } }
    var ids: [String] { self.state.withLock { $0.calls.map(\.id) } }
    /// The charges whose attempts were cancelled.
    var cut: [String] { self.state.withLock { $0.cut } }
    var charged: [String] { self.state.withLock { $0.charged } }

    func serve(_ server: RaftServer<Checkout>) async throws {
      let clock: any NodeClock = server.node.clock
      try await server.performEffects(returning: String.self) { charge, id, attempt in
        self.state.withLock { $0.calls.append((charge.name, id)) }
        if charge.seconds > 0 { await clock.sleep(for: .seconds(charge.seconds)) }
        if Task.isCancelled {
          self.state.withLock { $0.cut.append(charge.name) }
          throw CancellationError()
        }
        guard attempt > charge.failureCount else { throw Declined() }
        self.state.withLock { $0.charged.append(charge.name) }
        return charge.receiptLength.map { String(repeating: "r", count: $0) }
      }
    }
  }

  static let operations: Operations<Checkout> = ["act": Act.self]
  var ends: [String] = []

  static func run(
    servers: Int = 3, provider: Provider = Provider(),
    configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    _ body: @Sendable (Cluster, Provider) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      Checkout(), servers: servers, configure: configure, alongside: provider.serve
    ) { try await body($0, provider) }
  }
}

extension TestCluster<RaftServer<Checkout>> {
  func charge(_ charges: Checkout.Charge...) async throws {
    try await self.leader.write(Checkout.Act.charge(charges))
  }

  func cancel(_ name: String) async throws {
    try await self.leader.write(Checkout.Act.cancel(name))
  }

  /// The outcomes that the completions have got after this time, sorted.
  func ends(after seconds: Int) async throws -> [String] {
    try await self.advance(by: .seconds(seconds))
    return try await self.leader.read { $0.ends.sorted() }
  }
}
