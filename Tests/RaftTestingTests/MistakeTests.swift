import TestPace
import Testing

@testable import RaftTesting

private struct Club: ReplicatedState {
  typealias Event = Int
  typealias Effect = Int

  enum CodingKeys: CodingKey { case sizes }

  static let operations: Operations<Club> = ["act": Act.self]

  var sizes: [Int] = []
  var unsaved = 0
}

private struct Act: ReplicatedOperation {
  enum Failure: Error, Codable { case no }
  enum Kind: Codable {
    case none, event, effect, timer, unsaved, changeAndThrow, onlyThrow, endless
  }

  var kind: Kind

  func apply(to club: inout Club, in step: Step<Club>) throws(Failure) {
    let random = Int.random(in: 1000...1 << 30)
    switch self.kind {
    case .none: club.sizes.append(1)
    case .event: step.publish(random)
    case .effect: step.perform(random)
    case .timer: step.schedule(Act(kind: .none), at: step.now + .seconds(random))
    case .unsaved: club.unsaved += 1
    case .changeAndThrow:
      club.sizes.append(1)
      throw .no
    case .onlyThrow: throw .no
    case .endless: step.schedule(self, at: step.now)
    }
  }
}

@Suite("A test cluster finds the mistakes of an application")
struct MistakeTests {
  private static func run(_ kind: Act.Kind, servers: Int = 3) async throws {
    try await TestCluster.run(Club(), servers: servers) { cluster in
      do { try await cluster.leader.write(Act(kind: kind)) } catch is Act.Failure {}
    }
  }

  @Test(arguments: [
    (Act.Kind.event, "asks for other"), (.effect, "asks for other"), (.timer, "asks for other"),
    (.unsaved, "\"unsaved\" of Club would be lost"),
    (.endless, "timers have set each other"),
  ])
  private func finds(kind: Act.Kind, reason: String) async {
    let text = await failure { try await Self.run(kind, servers: kind == .endless ? 1 : 3) }
    #expect(text.contains(reason), "\(text)")
  }

  @Test(arguments: [Act.Kind.none, .onlyThrow, .changeAndThrow])
  private func passes(kind: Act.Kind) async throws { try await Self.run(kind) }

  @Test func endsAWaitForATask() async {
    let text = await VirtualClock.standstillSeconds.withValue(1) {
      await Task {
        await failure {
          try await TestCluster.run(Club(), servers: 1) { cluster in
            try? await Task { for try await _ in try await cluster[1].events() {} }.value
            let (stream, source) = AsyncStream.makeStream(of: Int.self)
            for await _ in stream {}
            source.finish()
          }
        }
      }.value
    }
    #expect(text.contains("cluster.wait(for:)"), "\(text)")
  }

  @Test func endsAnEndlessWait() async {
    // In a task of its own, since that is cancelled.
    let text = await Task {
      await failure {
        try await TestCluster.run(Club(), servers: 1) {
          guard !TestDepth.isFull else { return }
          // An hour has fewer heartbeats.
          $1.configuration.heartbeatInterval = .seconds(10)
          $1.configuration.electionTimeoutMin = .seconds(50)
          $1.configuration.electionTimeoutMax = .seconds(55)
        } body: { cluster in
          for try await _ in try await cluster[1].events() {}
        }
      }
    }.value
    #expect(text.contains("waited in vain"), "\(text)")
  }

  @Test("An upgrade reads the snapshots of the former build, and its pending timers")
  func upgrade() async {
    struct NewClub: ReplicatedState {
      typealias Event = Int
      typealias Effect = Int

      struct Act: ReplicatedOperation {
        var reason: String

        func apply(to club: inout NewClub, in step: Step<NewClub>) {}
      }

      static let operations: Operations<NewClub> = ["act": Act.self]
      var sizes: [Int] = []
    }
    let text = await failure {
      try await TestCluster.run(Club(), servers: 1) { cluster in
        try await cluster[1].write(Act(kind: .timer))
        try await cluster.upgrade(1, to: NewClub())
      }
    }
    #expect(text.contains("cannot decode pending timers"), "\(text)")
  }
}
