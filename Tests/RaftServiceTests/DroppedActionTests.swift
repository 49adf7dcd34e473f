import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

/// Loses any quantity but 1 when it is encoded.
private struct Parcel: Codable {
  enum CodingKeys: CodingKey { case item }

  var item: Int = 0
  var quantity: Int = 1
}

private struct SoldOut: Error, Codable {}

/// A state with effects, of which an order cannot throw.
private struct Depot: ReplicatedState {
  typealias Effect = Parcel

  struct Order: ReplicatedOperation {
    var quantity: Int

    func apply(to depot: inout Depot, in step: Step<Depot>) {
      depot.stock[0] -= self.quantity
      step.schedule(Order(quantity: 1), after: .seconds(3600))
      step.perform(Parcel(quantity: self.quantity))
    }
  }

  struct Check: ReplicatedOperation {
    func apply(to depot: inout Depot, in step: Step<Depot>) throws(SoldOut) { throw SoldOut() }
  }

  /// Ignores the throw of an operation inside it.
  struct OrderAndCheck: ReplicatedOperation {
    var quantity: Int

    func apply(to depot: inout Depot, in step: Step<Depot>) {
      Order(quantity: self.quantity).apply(to: &depot, in: step)
      _ = depot.apply(AnyOperation(Check()), in: step.context)
    }
  }

  static let operations: Operations<Depot> = [
    "order": Order.self, "check": Check.self, "both": OrderAndCheck.self,
  ]

  var stock: [Int]
}

/// A state with events, whose own `encode(to:)` throws; no operation can.
private struct Gauge: ReplicatedState {
  struct Event: Codable {
    func encode(to encoder: any Encoder) throws { throw SoldOut() }
  }

  struct Raise: ReplicatedOperation {
    func apply(to gauge: inout Gauge, in step: Step<Gauge>) {
      gauge.level += 1
      step.publish(Event())
    }
  }

  static let operations: Operations<Gauge> = ["raise": Raise.self]

  var level: Int = 0
}

/// A state with nothing but timers.
private struct Loans: ReplicatedState {
  struct Lend: ReplicatedOperation {
    func apply(to loans: inout Loans, in step: Step<Loans>) {
      loans.count += 1
      step.schedule(Recall(parcel: Parcel(quantity: 5)), after: .seconds(1))
    }
  }

  struct Recall: ReplicatedOperation {
    var parcel: Parcel

    func apply(to loans: inout Loans, in step: Step<Loans>) { loans.count -= 1 }
  }

  static let operations: Operations<Loans> = [
    "lend": Lend.self, "recall": InternalOperation<Recall>.self,
  ]

  var count: Int = 0
}

/// An event whose builds differ in whether they encode its quantity.
private protocol Receipt: Codable, Sendable {
  init(item: Int, quantity: Int)
}

extension Parcel: Receipt {}

private struct CompleteParcel: Receipt {
  var item: Int
  var quantity: Int
}

/// A state whose completion publishes an event.
private struct Till<Event: Receipt>: ReplicatedState {
  typealias Effect = String

  struct Pay: ReplicatedOperation {
    func apply(to till: inout Till, in step: Step<Till>) { step.perform("charge", then: Settle()) }
  }

  struct Settle: ReplicatedOperation {
    func apply(to till: inout Till, in step: Step<Till>) {
      till.outcomes.append(step.effectOutcome != nil)
      step.publish(Event(item: 0, quantity: 5))
    }
  }

  /// Has itself as its completion, which changes nothing that a digest covers.
  struct Announce: ReplicatedOperation {
    func apply(to till: inout Till, in step: Step<Till>) {
      guard step.effectOutcome != nil else { return step.perform("charge", then: self) }
      step.publish(Event(item: 0, quantity: 5))
      step.schedule(Settle(), after: .seconds(1))
    }
  }

  static var operations: Operations<Till> {
    ["pay": Pay.self, "settle": Settle.self, "announce": Announce.self]
  }

  /// For each completion, whether it knew how its effect had ended.
  var outcomes: [Bool] = []
}

@Suite(
  "An operation is undone if its timer, effect or event cannot be stored", .timeLimit(.minutes(30)))
struct DroppedActionTests {
  private static func context(_ actions: ActionBuffer) -> ApplyContext {
    ApplyContext(
      logID: LogID(term: 1, node: 1, index: 1), timestamp: .epoch, version: 1, featureLevel: 3,
      actions: actions)
  }

  private static func buffer(for state: (some ReplicatedState).Type) -> ActionBuffer {
    let buffer = ActionBuffer(for: state)
    buffer.undoesFailures = true
    return buffer
  }

  @Sendable private static func charge(at server: RaftServer<Till<Parcel>>) async throws {
    try await server.performEffects { _, _ in }
  }

  @Test("The error names the field, also for a retry, and a replay undoes the operation too")
  func lostField() async throws {
    try await TestCluster.run(Depot(stock: [100])) { cluster in
      cluster.allowMistakes { $0.contains("quantity") }
      for id in cluster.ids {
        let error = await #expect(throws: ClusterError.self) {
          try await cluster[id].write(Depot.Order(quantity: 5), key: "order")
        }
        #expect(error?.kind == .invalid && error?.message.contains("quantity") == true)
      }
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      for id in cluster.ids { #expect(try await cluster[id].read { $0.stock } == [100]) }
    }
  }

  @Test("An undone completion is retried, and a corrected build applies it once")
  func completion() async throws {
    try await TestCluster.run(Till<Parcel>(), servers: 1, alongside: Self.charge) { cluster in
      cluster.allowMistakes { $0.contains("quantity") }
      try await cluster[1].write(Till<Parcel>.Pay())
      try await cluster.advance(by: .seconds(10))
      #expect(try await cluster[1].read { $0.outcomes } == [])
      #expect(cluster.count(ofMessage: "timers cannot fire") > 0)
      let new = try await cluster.upgrade(1, to: Till<CompleteParcel>())
      try await cluster.advance(by: .seconds(120))
      #expect(try await new[1].read { $0.outcomes } == [true])
    }
  }

  @Test("A replay that applies each retry is not served, and leaves no record in the log")
  func replay() async throws {
    try await TestCluster.run(Till<Parcel>(), servers: 1, alongside: Self.charge) { cluster in
      cluster.allowMistakes()
      try await cluster[1].write(Till<Parcel>.Pay())
      try await cluster.advance(by: .seconds(10))
      try await cluster.crash(NodeID(1))
      let early = try await cluster.upgrade(1, to: Till<CompleteParcel>())
      try await cluster.advance(by: .seconds(3))
      #expect(try early[1].problemKinds.contains(.diverged))
      // The former build replays its own log, and its orderly stop leaves nothing to replay.
      let former = try await cluster.upgrade(1, to: Till<Parcel>())
      #expect(try await former[1].read { $0.outcomes } == [])
      let new = try await cluster.upgrade(1, to: Till<CompleteParcel>())
      try await cluster.advance(by: .seconds(120))
      #expect(try await new[1].read { $0.outcomes } == [true])
    }
  }

  @Test("A corrected follower keeps a completion that its leader has undone")
  func rolling() async throws {
    try await TestCluster.run(Till<Parcel>(), alongside: Self.charge) { cluster in
      cluster.allowMistakes()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(Till<Parcel>.Announce())
      let new = try await cluster.upgrade(2, to: Till<CompleteParcel>())
      try await cluster.advance(by: .seconds(30))
      try await new[2].transferLeadership(to: 2)
      try await cluster.crash(NodeID(1))
      _ = try await cluster.upgrade(1, to: Till<CompleteParcel>())
      _ = try await cluster.upgrade(3, to: Till<CompleteParcel>())
      try await cluster.advance(by: .seconds(120))
      #expect(try await new[2].read { $0.outcomes } == [false])
    }
  }

  @Test("It is undone at any size, and leaves no other action", arguments: [1, 2_000_000])
  func sizes(itemCount: Int) throws {
    let buffer: ActionBuffer = Self.buffer(for: Depot.self)
    var depot = Depot(stock: Array(repeating: 100, count: itemCount))
    for quantity in [5, 1, 1, 1, 5, 1, 5, 5, 1] {
      let result: OperationResult = depot.apply(
        AnyOperation(Depot.Order(quantity: quantity)), in: Self.context(buffer))
      let content: ActionBuffer.Content = buffer.take()
      #expect(content.actions.count == (quantity == 1 ? 2 : 0))
      #expect(content.isUndone == (quantity == 5))
      guard quantity == 5 else { continue }
      // Release 0.7.0 reports these bytes as an error of the operation.
      #expect(try result.bytes().starts(with: [4, 9]))
      #expect(try ResultCoder(of: Depot.Check.self).result(in: result.bytes()) == nil)
    }
    #expect(depot.stock[0] == 95)
  }

  @Test("The stored result of an undone operation keeps its meaning")
  func storedResult() throws {
    let stored: [UInt8] = [4, 9, 0x6E, 0x6F]
    #expect(try OperationResult(rejection: "no").bytes() == stored)
    var writer = PayloadWriter()
    writer.encode(stored)
    var reader = PayloadReader(writer.bytes)
    let result: OperationResult = try reader.decode(OperationResult.self)
    let error = #expect(throws: ClusterError.self) { try result.get(as: Depot.Order.self) }
    #expect(error?.kind == .invalid && error?.message == "the operation was undone, since no")
  }

  @Test("A state with only events, or only timers, has the undo")
  func withoutThrows() {
    var gauge = Gauge()
    _ = gauge.apply(AnyOperation(Gauge.Raise()), in: Self.context(Self.buffer(for: Gauge.self)))
    #expect(gauge.level == 0)
    var loans = Loans()
    _ = loans.apply(AnyOperation(Loans.Lend()), in: Self.context(Self.buffer(for: Loans.self)))
    #expect(loans.count == 0)
  }

  @Test("An entry of an earlier release keeps its change")
  func formerRule() {
    var gauge = Gauge()
    _ = gauge.apply(AnyOperation(Gauge.Raise()), in: Self.context(ActionBuffer(for: Gauge.self)))
    #expect(gauge.level == 1)
  }

  @Test(
    "A throw inside an operation leaves it its actions, and hides no lost one", arguments: [1, 5])
  func innerThrow(quantity: Int) {
    let buffer: ActionBuffer = Self.buffer(for: Depot.self)
    var depot = Depot(stock: [100])
    _ = depot.apply(AnyOperation(Depot.OrderAndCheck(quantity: quantity)), in: Self.context(buffer))
    #expect(buffer.take().actions.count == (quantity == 1 ? 2 : 0))
    #expect(depot.stock == [quantity == 1 ? 99 : 100])
  }
}
