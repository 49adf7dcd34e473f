import RaftTesting
import Testing

/// The rules of one build, all of which have version 1.
private protocol Shop: SynchronousStateMachine, Codable where Command == Int, Response == Void {
  var sold: Int { get set }
}

extension Shop {
  mutating func apply(_ seats: Int, in context: ApplyContext) { self.sold += seats }
}

private struct First: Shop {
  struct Hall: Codable { var rows = 5 }
  var sold = 0
  var hall = Hall()
  var prices = ["stalls": 10]
}

private struct Second: Shop {
  struct Hall: Codable { var rows = 5, exits = 2 }
  var sold = 0
  var hall = Hall()
  var prices = ["stalls": 10, "box": 30]
  var refunds = 3
  var limit: Int? = 8

  mutating func apply(_ seats: Int, in context: ApplyContext) {
    if seats < 0 { self.limit = nil } else { self.sold += seats }
    if seats < -1 { self.refunds += 1 }
  }
}

/// Has renamed a property that still has its initial value.
private struct Renaming: Shop {
  var sold = 0
  var room = First.Hall(rows: 9)
  var prices = ["stalls": 10]
}

private struct Dropping: SynchronousStateMachine, Codable {
  var hall = First.Hall()
  var prices = ["stalls": 10]

  func apply(_ seats: Int, in context: ApplyContext) {}
}

private enum Mode: Codable, Equatable {
  case open, closed
  case limited(Int)
}

private struct Lenient: SynchronousStateMachine, Codable {
  var limit: Int?
  var mode = Mode.open

  mutating func apply(_ mode: Mode, in context: ApplyContext) { self.mode = mode }
}

/// Has the same properties, with other initial values.
private struct Cautious: SynchronousStateMachine, Codable {
  var limit: Int? = 10
  var mode = Mode.closed

  mutating func apply(_ mode: Mode, in context: ApplyContext) { self.mode = mode }
}

@Suite("A build with other fields, and the same version, meets the snapshot of an orderly stop")
struct NewBuildTests {
  @Test("New fields get their initial values, and the former build returns while they keep them")
  func addedFields() async throws {
    try await TestCluster.run(First(), servers: 1) { cluster in
      try await cluster[1].write(4)
      let upgraded = try await cluster.upgrade(1, to: Second())
      try await upgraded[1].write(1)
      let state = try await upgraded[1].read { $0 }
      #expect([state.sold, state.hall.exits, state.refunds, state.limit] == [5, 2, 3, 8])
      #expect(state.prices == ["stalls": 10])
      let former = try await upgraded.upgrade(1, to: First())
      #expect(try await former[1].read { $0.sold } == 5)
    }
  }

  @Test("An optional that the new build has cleared stays nil")
  func clearedOptional() async throws {
    try await TestCluster.run(Second(), servers: 1) { cluster in
      try await cluster[1].write(-1)
      try await cluster.stop(NodeID(1))
      try await cluster.restart(1)
      #expect(try await cluster[1].read { $0.limit } == nil)
    }
  }

  @Test("Another initial value replaces neither a stored nil nor the case of an enum")
  func changedInitialValues() async throws {
    try await TestCluster.run(Lenient(), servers: 1) { cluster in
      try await cluster[1].write(Mode.limited(3))
      let upgraded = try await cluster.upgrade(1, to: Cautious())
      let state = try await upgraded[1].read { $0 }
      #expect(state.limit == nil)
      #expect(state.mode == Mode.limited(3))
    }
  }

  private func failure(
    from old: some Shop, writing seats: Int, to new: some SynchronousStateMachine
  ) async -> String {
    await RaftTestingTests.failure {
      try await TestCluster.run(old, servers: 1) { cluster in
        try await cluster[1].write(seats)
        try await cluster.upgrade(1, to: new)
      }
    }
  }

  @Test("A field that is renamed, dropped, or changed before a rollback pauses the replica")
  func noLoss() async {
    let texts = [
      "hall": await self.failure(from: First(), writing: 4, to: Renaming()),
      "sold": await self.failure(from: First(), writing: 4, to: Dropping()),
      "refunds": await self.failure(from: Second(), writing: -2, to: First()),
    ]
    for (name, text) in texts {
      #expect(text.contains("would lose the field \"\(name)\""), "\(text)")
    }
  }
}
