import Raft
import Testing

@Suite("A new property with a default, wherever it is nested")
struct NestedFieldsTests {
  private struct Old: Codable, Hashable { var seats: Int }

  private struct New: Codable, Hashable, DefaultsProviding {
    var seats: Int
    var row = 9
    var tags = ["a": [1.5]]
    var note: String?

    static var defaults: Self { Self(seats: -1) }
  }

  private struct Bare: Codable, Hashable {
    var seats: Int
    var row = 9
  }

  private struct Renamed: Codable, Hashable, DefaultsProviding {
    var count = 0

    static var defaults: Self { Self() }
  }

  private struct Positions<Order: Codable & Hashable & Sendable>: Codable, Equatable {
    enum Case: Codable, Equatable { case some(Order) }

    var optional: Order?
    var array: [[Order?]]
    var set: Set<Order>
    var byName: [String: Order]
    var byOrder: [Order: Order]
    var sorted = SortedMap<Int, Order>()
    var inCase: Case

    init(_ make: (Int) -> Order) {
      (self.optional, self.array) = (make(1), [(0..<500).map(make), [nil]])
      (self.set, self.byName, self.byOrder) = ([make(2)], ["x": make(3)], [make(4): make(5)])
      self.inCase = .some(make(6))
      self.sorted[7] = make(7)
    }
  }

  private struct Later<Value: Codable & Sendable>: StateMachine, Codable {
    static var version: Int { 2 }
    var value: Value?

    func apply(_ command: Int, in context: ApplyContext) {}
  }

  private func restore<Machine: StateMachine>(
    _ machine: Machine, from value: some Codable & Sendable, checksFields: Bool = true
  ) async throws -> Machine {
    var machine = machine
    let snapshot = try await CodingFixture.snapshot(
      of: CodingFixture.Register(value: value), checksFields: checksFields)
    try await machine.restore(from: snapshot.meta, reading: snapshot.read())
    return machine
  }

  private func failure(_ body: () async throws -> Any) async -> String {
    String(describing: await #expect(throws: DecodingError.self) { _ = try await body() })
  }

  @Test("A type's defaults apply in optionals, collections and enums", arguments: [true, false])
  func everywhere(checksFields: Bool) async throws {
    let machine = try await self.restore(
      Later<Positions<New>>(), from: Positions(Old.init), checksFields: checksFields)
    #expect(machine.value == Positions { New(seats: $0) })
  }

  @Test("Without them, the message names the property, its type and the remedies")
  func message() async {
    let old = Old(seats: 1)
    let texts = [
      "value.row": await self.failure { try await self.restore(Later<Bare>(), from: old) },
      "value.0.row": await self.failure { try await self.restore(Later<[Bare]>(), from: [old]) },
      "value.x.row": await self.failure {
        try await self.restore(Later<[String: Bare]>(), from: ["x": old])
      },
    ]
    for (path, text) in texts {
      #expect(text.contains(path) && text.contains("conform Bare to DefaultsProviding, or make"))
    }
  }

  @Test("A new value of an enum's case has no type that could provide it")
  func enumCase() async {
    enum Before: Codable { case sold(seats: Int) }
    enum After: Codable, DefaultsProviding {
      case sold(seats: Int, row: Int)
      static var defaults: Self { .sold(seats: 0, row: 9) }
    }
    let text = await self.failure {
      try await self.restore(Later<[After]>(), from: [Before.sold(seats: 1)])
    }
    #expect(text.contains("value.0.sold.row") && text.contains("; make the property optional"))
  }

  @Test("Defaults need no higher version, but never reset a renamed property")
  func noLoss() async throws {
    let renamed = await self.failure {
      try await self.restore(Later<[Renamed]>(), from: [Old(seats: 1)], checksFields: false)
    }
    #expect(renamed.contains("would lose") && renamed.contains("seats"))
    let unversioned = try await self.restore(CodingFixture.Register<[New]>(), from: [Old(seats: 1)])
    #expect(unversioned.value == [New(seats: 1)])
    let dropped = await self.failure {
      try await self.restore(CodingFixture.Register<[Renamed]>(), from: [Old(seats: 1)])
    }
    #expect(dropped.contains("would lose") && dropped.contains("seats"))
  }
}
