import RaftConcurrency
import RaftTesting
import Testing

@Suite struct ComparisonTests {
  /// Stores something that depends on its server.
  private struct Careless: SynchronousStateMachine, Codable {
    struct Item: Codable { var sizes: [Int] }
    enum CodingKeys: CodingKey { case tags, items }
    var tags: Set<Int> = []
    var items: [String: Item] = [:]
    var isOdd = false

    mutating func apply(_ command: String, in context: ApplyContext) throws {
      struct Broken: Error {}
      self.tags.formUnion(self.isOdd ? Array(0..<50) : (0..<50).reversed())
      switch (command, self.isOdd) {
      case ("value", _): self.items["a"] = Item(sizes: [1, self.isOdd ? -7 : 2])
      case ("more", true), ("less", false): self.items["b"] = Item(sizes: [])
      case ("throw", true): throw Broken()
      default: break
      }
    }
  }

  private static func run(_ command: String) async throws {
    try await TestCluster.run {
      Careless(isOdd: $0.hasSuffix("/1"))
    } body: { cluster in
      // The check itself must bring the server back.
      try await cluster.crash(1)
      try await cluster.isolate(1)
      try await cluster[2].write(command)
    }
  }

  @Test(arguments: [
    ("value", "server 1 differs from server 2 at state.items.a.sizes[1]: -7 instead of 2"),
    ("more", "server 1 differs from server 2 at state.items.b: the other has none"),
    ("less", "server 1 differs from server 2 at state.items.b: it is missing"),
  ])
  func namesTheFirstFieldThatDiffers(command: String, expected: String) async {
    #expect(await failure { try await Self.run(command) } == expected)
  }

  @Test func ignoresTheOrderOfSets() async {
    await #expect(throws: Never.self) { try await Self.run("nothing") }
  }

  @Test func reportsAFailedServer() async {
    let text = await failure { try await Self.run("throw") }
    #expect(text.hasPrefix("server 1 has failed") && text.contains("Broken"), "\(text)")
  }

  @Test func reportsAPausedServer() async {
    struct Other: SynchronousStateMachine, Codable {
      func apply(_ command: String, in context: ApplyContext) {}
    }
    let text = await failure {
      try await TestCluster.run(Counter()) { cluster in
        try await cluster.upgrade(3, to: Other())
        try await cluster[1].write(1)
      }
    }
    #expect(text.hasPrefix("server 3 has paused"), "\(text)")
  }

  @Test func reportsAnErrorOfTheWork() async {
    struct Broken: Error {}
    let text = await failure {
      try await TestCluster.run(Counter(), alongside: { if $0.member.id == 2 { throw Broken() } }) {
        _ in
      }
    }
    #expect(text == "server 2 has failed: Broken()")
  }

  @Test(arguments: [true, false]) func comparesDigestsUnlessSwitchedOff(isChecked: Bool)
    async throws
  {
    struct Opaque: SynchronousStateMachine, Codable {
      enum CodingKeys: CodingKey {}
      var digest: UInt64?

      func apply(_ command: Int, in context: ApplyContext) {}
    }
    func run() async throws {
      try await TestCluster.run {
        Opaque(digest: $0.hasSuffix("/3") ? 0xB : 0xA)
      } body: {
        $0.isCheckedAtEnd = isChecked
      }
    }
    guard isChecked else { return try await run() }
    #expect(
      await failure(of: run)
        == "server 3 differs from server 1 in the digest of its state: b instead of a")
  }

  @Test func comparesTimers() async {
    struct Unsteady: SynchronousStateMachine, Codable, RaftApplication {
      enum CodingKeys: CodingKey {}
      var isOdd = false

      func apply(_ command: Int, in context: ApplyContext) {
        if self.isOdd { Step<Self>(context).schedule(0, at: context.timestamp + .seconds(1000)) }
      }
    }
    let text = await failure {
      try await TestCluster.run(machine: { Unsteady(isOdd: $0.hasSuffix("/2")) }) { cluster in
        try await cluster.leader.write(1)
      }
    }
    #expect(text.hasPrefix("server 2 differs from server 1 in its timers"), "\(text)")
  }
}
