import RaftTesting
import Synchronization
import TestServers
import Testing

@testable import RaftService

/// What differs between the builds of an application.
private protocol Build: Sendable {
  /// The largest order that is accepted.
  static var countMax: Int { get }
  static var version: Int { get }
}

private enum First: Build {
  static let countMax: Int = 8
  static let version: Int = 1
}

private enum SameRule: Build {
  static let countMax: Int = 8
  static let version: Int = 2
}

private enum OtherRule: Build {
  static let countMax: Int = 4
  static let version: Int = 2
}

/// Where an order leaves its trace; a rejected one leaves fewer keys, or other ones.
enum OrderTrace: CaseIterable, Codable { case enumCase, optional, element, mappedValue }

private struct Orders<Rule: Build>: ReplicatedState {
  enum Status: Codable {
    case accepted(count: Int)
    case rejected
  }

  struct Line: Codable, Hashable { var count: Int }
  struct Payment: Codable { var amount: Int? }

  struct Place: ReplicatedOperation {
    var count: Int
    var trace: OrderTrace

    func apply(to orders: inout Orders, in step: Step<Orders>) {
      let isAccepted: Bool = self.count <= Rule.countMax
      switch self.trace {
      case .enumCase: orders.statuses.append(isAccepted ? .accepted(count: self.count) : .rejected)
      case .optional: orders.last = isAccepted ? self.count : nil
      case .element: orders.lines += isAccepted ? [Line(count: self.count)] : []
      case .mappedValue:
        orders.payments[Line(count: self.count)] = Payment(amount: isAccepted ? 1 : nil)
      }
    }
  }

  static var version: Int { Rule.version }
  static var operations: Operations<Orders> { ["place": Place.self] }

  var statuses: [Status] = []
  var last: Int?
  var lines: [Line] = []
  var payments: [Line: Payment] = [:]
}

/// An element of a cart, whose builds differ only in what they encode.
private protocol CartItem: Codable, Sendable {
  init(name: String, count: Int)

  var count: Int { get }
}

private struct ForgetfulItem: CartItem {
  enum CodingKeys: CodingKey { case name }

  var name: String
  var count: Int = 1
}

private struct CompleteItem: CartItem {
  enum CodingKeys: String, CodingKey {
    case name
    case count = "item_count"
  }

  var name: String
  var count: Int
}

private struct Cart<Item: CartItem>: ReplicatedState, PartlyEncoded {
  enum CodingKeys: CodingKey { case items }

  struct Add: ReplicatedOperation {
    func apply(to cart: inout Cart, in step: Step<Cart>) {
      cart.items.append(Item(name: "pen", count: 5))
    }
  }

  static var operations: Operations<Cart> { ["add": Add.self] }

  static var transientFields: Set<String> { ["count"] }

  var items: [Item] = []
  /// A cache with the name of the forgotten field.
  var count: Int = 0
}

/// A state whose builds differ in the values of a dictionary with a structure as its key.
private struct Stock<Shelf: Codable & Sendable>: ReplicatedState {
  struct Place: Codable, Hashable { var text: String }

  struct Fill: ReplicatedOperation {
    func apply(to stock: inout Stock, in step: Step<Stock>) {
      stock.shelves[Place(text: "north")] = stock.empty
    }
  }

  static var operations: Operations<Stock> { ["fill": Fill.self] }

  var empty: Shelf
  var shelves: [Place: Shelf] = [:]
}

/// A state with an object, whose builds differ in their rule and in their notes.
private struct Theater<Rule: Build, Notes: Codable & Sendable>: ReplicatedState {
  final class Hall: Codable, Sendable {}

  struct Sell: ReplicatedOperation {
    func apply(to theater: inout Theater, in step: Step<Theater>) {
      theater.sold += min(6, Rule.countMax)
    }
  }

  static var operations: Operations<Theater> { ["sell": Sell.self] }

  var hall = Hall()
  var sold: Int = 0
  var notes: Notes
}

private struct NoNotes: Codable {}
private struct OneNote: Codable { var text: String = "" }

/// A state whose first build keeps a field as a cache.
private struct CachingCounter: ReplicatedState, PartlyEncoded {
  struct Add: ReplicatedOperation {
    func apply(to counter: inout CachingCounter, in step: Step<CachingCounter>) {
      counter.count += 1
    }
  }

  enum CodingKeys: CodingKey { case count }

  static let transientFields: Set<String> = ["limit"]
  static let operations: Operations<CachingCounter> = ["add": Add.self]

  var count: Int = 0
  var limit: Int? = 7
}

/// The next build, which stores that field.
private struct StoringCounter: ReplicatedState {
  struct Add: ReplicatedOperation {
    func apply(to counter: inout StoringCounter, in step: Step<StoringCounter>) {
      counter.count += 1
    }
  }

  static let operations: Operations<StoringCounter> = ["add": Add.self]

  var count: Int = 0
  var limit: Int? = 7
}

/// A large state that keeps its numbers in an object, as the collections of other packages do.
private struct Lottery: ReplicatedState {
  final class Numbers: Codable, Sendable {
    let values: [Int]

    init(_ values: [Int]) { self.values = values }
  }

  /// Is not deterministic.
  struct Draw: ReplicatedOperation {
    func apply(to lottery: inout Lottery, in step: Step<Lottery>) -> Int {
      let winner: Int = .random(in: 1 ... .max)
      lottery.numbers = Numbers(Array(0..<40_000) + [winner])
      return winner
    }
  }

  static let operations: Operations<Lottery> = ["draw": Draw.self]

  var numbers = Numbers([])
}

/// A large state with a digest of its own.
private struct Ledger: ReplicatedState {
  struct Overdrawn: Error, Codable {}

  struct Book: ReplicatedOperation {
    func apply(to ledger: inout Ledger, in step: Step<Ledger>) throws(Overdrawn) {
      let before: Int = ledger.address
      ledger.amounts[0] += 1
      if ledger.address != before { Ledger.copyCount.add(1, ordering: .relaxed) }
    }
  }

  static let copyCount = Atomic(0)
  static let operations: Operations<Ledger> = ["book": Book.self]

  var amounts: [Int] = Array(repeating: 0, count: 1000)

  var digest: UInt64? { UInt64(self.amounts[0]) }
  var address: Int { self.amounts.withUnsafeBytes { Int(bitPattern: $0.baseAddress) } }
}

@Suite(
  "Digests compare states of any shape and size, also between builds", .timeLimit(.minutes(30)))
struct BuildComparisonTests {
  /// Whether a build diverges when it replays an order of six after a crash.
  private static func diverges(_ orders: Orders<some Build>, by trace: OrderTrace) async throws
    -> Bool
  {
    let result = Mutex(false)
    try await TestCluster.run(Orders<First>(), servers: 1) { cluster in
      try await cluster[1].write(Orders<First>.Place(count: 6, trace: trace))
      try await cluster.advance(by: .seconds(3))
      try await cluster.crash(NodeID(1))
      let new = try await cluster.upgrade(1, to: orders)
      try await cluster.advance(by: .seconds(3))
      let kinds = try new[1].problemKinds
      result.withLock { $0 = kinds == [.diverged] }
      try await cluster.abandon()
    }
    return result.withLock { $0 }
  }

  @Test("A build whose replay differs cannot raise the version, so the former one can return")
  func raiseAfterReplay() async throws {
    try await TestCluster.run(Orders<First>(), servers: 1) { cluster in
      cluster.allowMistakes()
      try await cluster[1].write(Orders<First>.Place(count: 6, trace: .optional))
      try await cluster.advance(by: .seconds(3))
      try await cluster.crash(NodeID(1))
      let changed = try await cluster.upgrade(1, to: Orders<OtherRule>())
      await #expect(throws: WriteError.self) { try await changed[1].node.raiseMachineVersion() }
      let former = try await cluster.upgrade(1, to: Orders<First>())
      #expect(try await former[1].read { $0.last } == 6)
    }
  }

  @Test("A replay that lacks keys of the history differs", arguments: OrderTrace.allCases)
  func missingKeys(trace: OrderTrace) async throws {
    #expect(try await Self.diverges(Orders<OtherRule>(), by: trace))
    #expect(try await !Self.diverges(Orders<SameRule>(), by: trace))
  }

  @Test("A build that does not encode a field follows a leader that does")
  func unencodedField() async throws {
    try await TestCluster.run(CachingCounter()) { cluster in
      let new = try await cluster.upgrade(1, to: StoringCounter())
      try await new[1].transferLeadership(to: 1)
      try await new[1].write(StoringCounter.Add())
      try await cluster.advance(by: .seconds(3))
      #expect(cluster.count(ofMessage: "replica diverged") == 0)
      #expect(try await cluster[2].read { $0.count } == 1)
      try await cluster.abandon()
    }
  }

  @Test("A build that encodes a forgotten field replays the log of the former build")
  func forgottenField() async throws {
    try await TestCluster.run(Cart<ForgetfulItem>(), servers: 1) { cluster in
      try await cluster[1].write(Cart<ForgetfulItem>.Add())
      try await cluster.advance(by: .seconds(3))
      try await cluster.crash(NodeID(1))
      let new = try await cluster.upgrade(1, to: Cart<CompleteItem>())
      #expect(try await new[1].read { $0.items.map(\.count) } == [5])
    }
  }

  @Test("A dictionary's values can gain a field that its keys have too")
  func fieldOfKey() async throws {
    try await TestCluster.run(Stock(empty: NoNotes()), servers: 1) { cluster in
      try await cluster[1].write(Stock<NoNotes>.Fill())
      try await cluster.advance(by: .seconds(3))
      try await cluster.crash(NodeID(1))
      let new = try await cluster.upgrade(1, to: Stock(empty: OneNote()))
      try await cluster.advance(by: .seconds(3))
      #expect(try new[1].problemKinds == [])
      #expect(try await new[1].read { $0.shelves.count } == 1)
    }
  }

  @Test("A further field hides no changed rule in the replay of a state with objects")
  func objectsAndFurtherField() async throws {
    try await TestCluster.run(Theater<First, NoNotes>(notes: NoNotes()), servers: 1) { cluster in
      try await cluster[1].write(Theater<First, NoNotes>.Sell())
      try await cluster.advance(by: .seconds(3))
      try await cluster.crash(NodeID(1))
      let changed = try await cluster.upgrade(1, to: Theater<OtherRule, OneNote>(notes: OneNote()))
      try await cluster.advance(by: .seconds(3))
      #expect(try changed[1].problemKinds == [.diverged])
      try await cluster.crash(NodeID(1))
      let same = try await cluster.upgrade(1, to: Theater<SameRule, OneNote>(notes: OneNote()))
      #expect(try await same[1].read { $0.sold } == 6)
      try await cluster.abandon()
    }
  }

  @Test("Large states with objects become equal")
  func largeObjects() async throws {
    try await TestCluster.run(Lottery()) { cluster in
      cluster.allowMistakes()
      let winner: Int = try await cluster.leader.write(Lottery.Draw())
      try await cluster.advance(by: .seconds(10))
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.numbers.values.last } == winner)
      }
    }
  }

  @Test("A state with its own digest is not copied for a comparison")
  func ownDigest() async throws {
    try await TestCluster.run(Ledger(), servers: 1) { cluster in
      func copiesOfOneWrite() async throws -> Int {
        try await cluster[1].write(Ledger.Book())
        return Ledger.copyCount.exchange(0, ordering: .relaxed)
      }
      // The second state is made once copies have taken a millisecond.
      while try await copiesOfOneWrite() > 0 {}
      try await cluster.advance(by: .seconds(2))
      #expect(try await copiesOfOneWrite() == 0)
    }
  }
}
