import RaftConcurrency
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

/// An application whose effects have one attempt, and are kept when that fails.
private struct Courier: ReplicatedState {
  typealias Effect = String

  struct Send: ReplicatedOperation {
    var texts: [String]
    var queue: String?
    var concurrency: Int = 8
    var capacity: Int?
    var isCompleted: Bool = true

    func apply(to courier: inout Courier, in step: Step<Courier>) {
      let queue: EffectQueue? = self.queue.map {
        EffectQueue($0, concurrency: self.concurrency, capacity: self.capacity)
      }
      for text in self.texts {
        if self.isCompleted {
          let retries = EffectRetries(attempts: 1, keepsGivenUp: true)
          step.perform(text, name: text, queue: queue, retries: retries, then: Record(text: text))
        } else {
          step.perform(text, name: text, queue: queue, retries: EffectRetries(attempts: 1))
        }
      }
    }
  }

  struct Record: ReplicatedOperation {
    var text: String

    func apply(to courier: inout Courier, in step: Step<Courier>) {
      courier.ends.append("\(self.text) \(step.effectOutcome?.failure ?? "ok")")
    }
  }

  static let operations: Operations<Courier> = ["send": Send.self, "record": Record.self]
  var ends: [String] = []
}

@Suite("Effects that are given up are retried or removed together")
struct GivenUpEffectTests {
  private typealias Cluster = TestCluster<RaftServer<Courier>>
  private typealias Send = Courier.Send

  private struct Receiver {
    /// The effects whose attempts have begun.
    var texts: [String] = []
    var isDown: Bool = true
    var delay: Duration = .zero
  }

  private static func run(
    backlog: Int = 10_000, _ body: @Sendable (Cluster, Guarded<Receiver>) async throws -> Void
  ) async throws {
    let receiver = Guarded(Receiver())
    let configure: @Sendable (NodeID, inout ServerOptions) -> Void = { $1.effectCountMax = backlog }
    try await TestCluster.run(Courier(), servers: 3, configure: configure) { server in
      try await server.performEffects(timeout: .seconds(3600)) { text, _ in
        let state: Receiver = receiver.withLock { state in
          state.texts.append(text)
          return state
        }
        if state.delay > .zero { await server.node.clock.sleep(for: state.delay) }
        if state.isDown { throw EffectFailure.giveUp("down") }
      }
    } body: {
      try await body($0, receiver)
    }
  }

  /// Asks for effects, and waits until they are given up.
  private static func giveUp(_ sends: [Send], in cluster: Cluster) async throws {
    for send in sends {
      try await cluster[1].write(send)
      try await cluster.advance(by: .seconds(30))
    }
  }

  private static func numbers(_ count: Int) -> [String] { (0..<count).map { "\($0)" } }

  private static func names(in cluster: Cluster) async throws -> [String] {
    try await cluster[1].pendingEffects(limit: 1000).compactMap(\.name)
  }

  @Test("Each effect is retried once, although it is given up again during the call")
  func once() async throws {
    try await Self.run(backlog: 40) { cluster, receiver in
      let texts: [String] = Self.numbers(200)
      try await Self.giveUp([Send(texts: texts)], in: cluster)
      receiver.withLock { $0.texts = [] }
      #expect(try await cluster.follower.retryGivenUpEffects() == 200)
      try await cluster.advance(by: .seconds(30))
      #expect(receiver.withLock { $0.texts.sorted() } == texts.sorted())
      #expect(try await cluster[1].read { $0.ends.count } == 400)
      #expect(try await Self.names(in: cluster) == texts)
    }
  }

  @Test("An ordered queue gets its effects back in their order, over several batches")
  func order() async throws {
    try await Self.run { cluster, receiver in
      let texts: [String] = Self.numbers(100)
      try await Self.giveUp([Send(texts: texts, queue: "q", concurrency: 1)], in: cluster)
      receiver.withLock { $0 = Receiver(isDown: false) }
      #expect(try await cluster.follower.retryGivenUpEffects(queue: "q") == 100)
      try await cluster.advance(by: .seconds(30))
      #expect(try await Self.names(in: cluster).isEmpty)
      #expect(receiver.withLock { $0.texts } == texts)
      #expect(try await cluster[1].read { Array($0.ends.suffix(100)) } == texts.map { "\($0) ok" })
    }
  }

  @Test("Queues and names are compared by their bytes, and effects that are still tried stay")
  func selection() async throws {
    try await Self.run { cluster, receiver in
      try await Self.giveUp(
        [
          Send(texts: ["a", "b"], queue: "\u{E9}"), Send(texts: ["c"], queue: "e\u{301}"),
          Send(texts: ["d"], queue: ""), Send(texts: ["e", ""], isCompleted: false),
        ], in: cluster)
      receiver.withLock { $0.delay = .seconds(1000) }
      try await cluster[1].write(Send(texts: ["running"], queue: "\u{E9}"))
      let server: RaftServer<Courier> = try await cluster.follower
      #expect(try await server.removeGivenUpEffects(queue: "\u{E9}", name: "c") == 0)
      #expect(try await server.removeGivenUpEffects(queue: "\u{E9}") == 2)
      #expect(try await Self.names(in: cluster) == ["c", "d", "e", "", "running"])
      #expect(try await server.removeGivenUpEffects(queue: "") == 1)
      #expect(try await server.removeGivenUpEffects(name: "") == 1)
      #expect(try await Self.names(in: cluster) == ["c", "e", "running"])
      #expect(try await server.removeGivenUpEffects() == 2)
      #expect(try await server.retryGivenUpEffects() == 0)
      try await cluster.advance(by: .seconds(5))
      #expect(try await Self.names(in: cluster) == ["running"])
      #expect(
        try await server.read { $0.ends.sorted() } == ["a down", "b down", "c down", "d down"])
    }
  }

  @Test("A removal that a retry has overtaken is no success")
  func race() async throws {
    try await Self.run { cluster, receiver in
      try await Self.giveUp([Send(texts: ["a"])], in: cluster)
      receiver.withLock { $0.delay = .seconds(1000) }
      let runner: ApplicationRunner<Courier> = try cluster[1].replica.application
      let (stamp, effect) = try #require(runner.requireApplication().read { $0.effects.first })
      let removal = EffectReport(removing: effect, as: stamp)
      let results: [Bool] = try await runner.forwarding.write(
        envelopes: [WriteEnvelope(.application(.retry(stamp))), removal.envelope],
        within: .seconds(10))
      #expect(results == [true, true])
      try await cluster.advance(by: .seconds(5))
      #expect(try await cluster[1].read { $0.ends } == ["a down", "a an operator has removed it"])
      #expect(try await Self.names(in: cluster).isEmpty)
    }
  }

  @Test("Retries leave room in the backlog and in a queue", arguments: [nil, "q"])
  func room(queue: String?) async throws {
    try await Self.run(backlog: 40) { cluster, receiver in
      try await Self.giveUp(
        [Send(texts: Self.numbers(60), queue: queue, capacity: 40)], in: cluster)
      receiver.withLock { $0 = Receiver(isDown: false, delay: .seconds(100)) }
      let error: ClusterError? = await #expect(throws: ClusterError.self) {
        try await cluster[1].retryGivenUpEffects()
      }
      #expect(error?.kind == .outcomeUnknown)
      #expect(error?.message.hasPrefix(queue == nil ? "the backlog" : "the queue 'q'") == true)
      #expect(error?.message.hasSuffix("retried so far: 30") == true)
      try await cluster[1].write(Send(texts: ["new"], queue: queue, capacity: 40))
      receiver.withLock { $0.delay = .zero }
      #expect(try await cluster[1].retryGivenUpEffects(within: .seconds(200)) == 30)
      try await cluster.advance(by: .seconds(200))
      #expect(try await Self.names(in: cluster).isEmpty)
      #expect(try await cluster[1].read { $0.ends.contains("new ok") })
    }
  }

  @Test("A queue that stays full does not keep the effects of other queues from their retry")
  func fullQueue() async throws {
    try await Self.run { cluster, receiver in
      try await Self.giveUp(
        [
          Send(texts: Self.numbers(8), queue: "slow", capacity: 4),
          Send(texts: ["other"], queue: "other"),
        ],
        in: cluster)
      receiver.withLock { $0 = Receiver(isDown: false, delay: .seconds(100)) }
      let error: ClusterError? = await #expect(throws: ClusterError.self) {
        try await cluster[1].retryGivenUpEffects()
      }
      #expect(error?.message.hasPrefix("the queue 'slow'") == true)
      #expect(error?.message.hasSuffix("retried so far: 4") == true)
      try await cluster.wait { receiver.withLock { $0.texts.contains("other") } }
    }
  }

  @Test("An older server gets no request whose selection it could ignore")
  func olderServer() async {
    let calls = Guarded<[String]>([])
    let client = OperatorClient(of: "old:7000", timeout: .seconds(1)) {
      (name, body, _) throws(TransportError) in
      calls.withLock { $0.append(name) }
      throw body.count > 1024 ? .tooLarge("413") : .unsupported("404")
    }
    let long = String(repeating: "x", count: 2000)
    let errors: [ClusterError?] = [
      await #expect(throws: ClusterError.self) {
        try await client.advance(GivenUpPass(.removal, queue: "q", name: nil), in: nil)
      },
      await #expect(throws: ClusterError.self) {
        try await client.effects(in: nil, limit: 1, selection: EffectSelection(name: long))
      },
      await #expect(throws: ClusterError.self) { try await client.groupNames() },
    ]
    #expect(errors.allSatisfy { $0?.message.hasPrefix("old:7000 is too old") == true })
    // Queries ask for the names too.
    #expect(errors[2]?.message.contains("too old for --all-groups") == true)
    #expect(
      calls.withLock { $0 }
        == ["admin/change-given-up", "admin/select-effects", "admin/group-names"])
  }

  @Test("The names of many groups are fetched in pages")
  func pages() async throws {
    let names: [String] = Self.numbers(2000).sorted()
    let client = OperatorClient(of: "host:7000", timeout: .seconds(1)) { _, body, _ in
      guard let call = try? body.decoded(as: ApplicationCall.self) else { return [] }
      let page: [String] = Array(names.filter { $0 > call.text }.prefix(call.count))
      return [UInt8](encoding: ApplicationCall.Response.done(page))
    }
    #expect(try await client.groupNames() == names)
  }
}
