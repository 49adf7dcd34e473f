import RaftConcurrency
import RaftTesting
import Testing

private struct Former: ReplicatedState {
  enum Notice: Codable {
    case changed(seat: Int)
    case renamed, removed
  }
  typealias Event = Notice
  typealias Effect = Notice

  struct Book: ReplicatedOperation {
    var seat: Int

    func apply(to state: inout Former, in step: Step<Former>) {
      for notice in [Notice.changed(seat: self.seat), .renamed, .removed] {
        step.publish(notice)
        step.perform(notice)
      }
      step.schedule(Remind(), at: step.now + .seconds(100))
    }
  }

  struct Remind: ReplicatedOperation {
    func apply(to state: inout Former, in step: Step<Former>) { state.reminders += 1 }
  }

  static let operations: Operations<Self> = ["book": Book.self, "remind": Remind.self]
  var reminders = 0
}

/// The same after each recipe of the manual.
private struct Later: ReplicatedState {
  enum Notice: Codable, Equatable {
    enum CodingKeys: String, CodingKey {
      case changed, removed, added
      case newName = "renamed"
    }

    case changed(seat: Int, row: Int?)
    case newName, removed, added
  }
  typealias Event = Notice
  typealias Effect = Notice

  struct Reserve: ReplicatedOperation {
    var seat: Int
    var row: Int?

    var requiredVersion: Int { self.row == nil ? 1 : 2 }

    func apply(to state: inout Later, in step: Step<Later>) {
      let isNew = step.context.version >= 2
      for notice in [
        Notice.changed(seat: self.seat, row: self.row), .newName, isNew ? .added : .removed,
      ] {
        step.publish(notice)
        step.perform(notice)
      }
      if !isNew { step.schedule(Remind(), at: step.now + .seconds(100)) }
    }
  }

  struct Remind: ReplicatedOperation {
    func validate() throws { throw ClusterError(.invalid, "reminders are gone") }
    func apply(to state: inout Later, in step: Step<Later>) { state.reminders += 1 }
  }

  struct Cancel: ReplicatedOperation {
    static let requiredVersion = 2

    func apply(to state: inout Later, in step: Step<Later>) {}
  }

  static let version = 2
  static let operations: Operations<Self> = [
    "book": Reserve.self, "remind": Remind.self, "cancel": Cancel.self,
  ]
  var reminders = 0
}

@Suite("The recipes for upgrades")
struct UpgradeRecipeTests {
  @Test(
    "Operations, events and effects are added, changed, renamed and removed while some are pending")
  func recipes() async throws {
    let performed = Guarded<[Later.Notice]>([])
    let work: @Sendable (RaftServer<Later>) async throws -> Void = { server in
      try await server.performEffects { effect, _ in performed.withLock { $0.append(effect) } }
    }
    try await TestCluster.run(Former()) { cluster in
      let oldClient = cluster.client()
      try await oldClient.write(Former.Book(seat: 1))
      let new = try await cluster.upgrade(2, to: Later(), alongside: work)
      await expectError(.unsupported) { try await new[2].write(Later.Cancel()) }
      await expectError(.unsupported) { try await new[2].write(Later.Reserve(seat: 2, row: 1)) }
      try await new[2].write(Later.Reserve(seat: 2))
      for id: NodeID in [1, 3] { try await cluster.upgrade(id, to: Later(), alongside: work) }
      try await new[1].write(Later.Cancel())
      try await new[1].write(Later.Reserve(seat: 3, row: 9))
      await expectError(.invalid) { try await new[1].write(Later.Remind()) }
      try await new.advance(by: .seconds(200))

      let expected: [Later.Notice] = [
        .changed(seat: 1, row: nil), .newName, .removed, .changed(seat: 2, row: nil), .newName,
        .removed, .changed(seat: 3, row: 9), .newName, .added,
      ]
      #expect(try await new[3].events(after: .start).take(9).map(\.event) == expected)
      #expect(
        performed.withLock { $0.map { "\($0)" }.sorted() } == expected.map { "\($0)" }.sorted())
      #expect(try await new[3].read { $0.reminders } == 2)
      #expect(try await oldClient.events(after: .start).skippingUnknown().take(8).count == 8)
    }
  }
}
