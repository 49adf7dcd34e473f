import Foundation
import Raft
import Synchronization
import Testing

@Suite("A stored property is never lost silently", .timeLimit(.minutes(30)))
struct LostFieldsTests {
  private typealias Register = CodingFixture.Register

  /// Has renamed a property, and has later got a further one; each tag gives a type of its own.
  private struct Buy<Tag>: Codable, Hashable {
    enum CodingKeys: String, CodingKey { case item = "name" }
    var item = "tea"
    var quantity = 1
  }

  private class Vehicle: Codable, @unchecked Sendable { var wheels = 4 }
  private final class Bicycle: Vehicle, @unchecked Sendable { var gears = 1 }

  /// Counts how often it is decoded.
  private struct Witness: Codable {
    @TaskLocal static var decodings: Counter?
    final class Counter: Sendable { let count = Atomic(0) }

    init() {}
    init(from decoder: any Decoder) { Self.decodings?.count.add(1, ordering: .relaxed) }
  }

  /// Why a node rejects a command; empty if it is accepted.
  private func rejection<Value: Codable & Sendable>(_ command: Value) -> String {
    var writer = PayloadWriter()
    writer.encode(command, of: Register<Value>.self)
    return writer.rejection ?? ""
  }

  /// Why the snapshot of a state is abandoned; empty if it is stored.
  private func failure(_ value: some Codable & Sendable) async -> String {
    do { _ = try await CodingFixture.snapshot(of: Register(value: value)) } catch {
      return "\(error)"
    }
    return ""
  }

  private func expectLoss(
    of name: String, in value: some Codable & Sendable,
    sourceLocation: SourceLocation = #_sourceLocation
  ) async {
    for text in [self.rejection(value), await self.failure(value)] {
      #expect(text.contains(name) && text.contains("lost"), sourceLocation: sourceLocation)
    }
  }

  private func expectSurvival(
    of value: some Codable & Sendable, sourceLocation: SourceLocation = #_sourceLocation
  ) async {
    #expect(self.rejection(value) == "", sourceLocation: sourceLocation)
    #expect(await self.failure(value) == "", sourceLocation: sourceLocation)
  }

  @Test("A property without a key is named, whichever value of its type came first")
  func anyOrder() async {
    await self.expectSurvival(of: Buy<Int8>())
    await self.expectLoss(of: "quantity", in: Buy<Int8>(quantity: 5))
    await self.expectLoss(of: "quantity", in: Buy<Int16>(quantity: 5))
    await self.expectSurvival(of: Buy<Int16>())
  }

  @Test("It is found in any container, also in one element of many")
  func anywhere() async {
    enum Case: Codable { case one(Int, order: Buy<Int>?) }
    struct ByID: Codable, Hashable {
      var id = 1
      var order: Buy<Int>?
      static func == (left: Self, right: Self) -> Bool { left.id == right.id }
      func hash(into hasher: inout Hasher) { hasher.combine(self.id) }
    }
    let lossy = Buy<Int>(quantity: 5)
    var many = (0..<5000).map { Buy<Int>(item: "\($0)") }
    await self.expectSurvival(of: many)
    await self.expectSurvival(of: Set(many))
    many[3333].quantity = 5
    let map = Dictionary(uniqueKeysWithValues: zip(0..., many))
    let values: [any Codable & Sendable] = [
      [[lossy]], [lossy: 1], Case.one(1, order: lossy), Set([ByID(order: lossy)]), many, Set(many),
      map, SortedMap(map),
    ]
    for value in values { await self.expectLoss(of: "quantity", in: value) }
  }

  @Test("So is a value of a case, and a property that only some values encode")
  func sometimes() async {
    enum Command: Codable {
      enum BuyCodingKeys: CodingKey { case item }
      case close
      case buy(item: String, quantity: Int = 1)
    }
    struct Gift: Codable {
      var isWrapped: Bool
      var note: String?

      func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(self.isWrapped, forKey: .isWrapped)
        if self.isWrapped { try container.encodeIfPresent(self.note, forKey: .note) }
      }
    }
    await self.expectSurvival(of: [Command.close, .buy(item: "tea")])
    await self.expectLoss(of: "quantity", in: Command.buy(item: "tea", quantity: 5))
    await self.expectSurvival(of: [Gift(isWrapped: true, note: "a"), Gift(isWrapped: false)])
    await self.expectLoss(of: "note", in: Gift(isWrapped: false, note: "a"))
  }

  @Test("So is a property of a subclass, a new identifier, and a part of a single value")
  func otherWays() async {
    struct Named: Codable {
      enum CodingKeys: CodingKey { case name }
      let id = UUID()
      var name = "a"
    }
    struct Money: Codable {
      var cents: Int
      var currency = "EUR"

      init(cents: Int, currency: String) { (self.cents, self.currency) = (cents, currency) }
      init(from decoder: any Decoder) throws { self.cents = try Int(from: decoder) }
      func encode(to encoder: any Encoder) throws { try self.cents.encode(to: encoder) }
    }
    let bicycle = Bicycle()
    await self.expectSurvival(of: bicycle)
    await self.expectLoss(of: "gears", in: [Vehicle(), bicycle])
    bicycle.gears = 21
    await self.expectLoss(of: "gears", in: bicycle)
    await self.expectLoss(of: "id", in: Named())
    await self.expectSurvival(of: Money(cents: 1, currency: "EUR"))
    await self.expectLoss(of: "currency", in: Money(cents: 1, currency: "USD"))
  }

  @Test("Values that survive are accepted, also inside a type with a form of its own")
  func survivors() async throws {
    struct Listed<Value: Codable & Sendable>: Codable {
      var value: Value
      var number = 0

      init(_ value: Value) { self.value = value }
      init(from decoder: any Decoder) throws {
        var container = try decoder.unkeyedContainer()
        (self.value, self.number) = try (container.decode(Value.self), container.decode(Int.self))
      }
      func encode(to encoder: any Encoder) throws {
        var container = encoder.unkeyedContainer()
        try container.encode(self.value)
        try container.encode(self.number)
      }
    }
    struct Reading: Codable, Hashable { var value = Double.nan, tags = Set(0..<50) }
    enum Shape: Codable {
      case none, dot
      case line([Double])
    }
    func expect(_ value: some Codable & Sendable) async {
      await self.expectSurvival(of: value)
      await self.expectSurvival(of: Listed(value))
    }
    let map = Dictionary(uniqueKeysWithValues: (0..<100).map { ("\($0)", Reading()) })
    let values: [any Codable & Sendable] = [
      [Date(), .distantPast], [Decimal(string: "19.99"), .nan], UUID(), Data(0..<100)[40..<44],
      URL(string: "b", relativeTo: URL(string: "https://example.org/a/")), TimeZone.current,
      TimeZone(identifier: "Asia/Kolkata"), DateComponents(hour: 9, minute: 30), Locale.current,
      Calendar.current, [Double.nan, -0.0], Float.nan, Set([Reading(), Reading()]), map,
      SortedMap(map), [Double.nan: 1], [Shape.none, .dot, .line([.nan])], Int??.some(nil),
      Duration.seconds(-1.5), 1...5, SIMD3<Float>(1, .nan, 3), Vehicle(),
    ]
    for value in values { await expect(value) }
  }

  @Test("So are wrappers, locks, lazy properties, and caches that are computed again or declared")
  func caches() async {
    @propertyWrapper struct Text: Codable {
      var wrappedValue: Int

      init(wrappedValue: Int) { self.wrappedValue = wrappedValue }
      init(from decoder: any Decoder) throws {
        self.wrappedValue = try Int(String(from: decoder)) ?? 0
      }
      func encode(to encoder: any Encoder) throws { try "\(self.wrappedValue)".encode(to: encoder) }
    }
    final class Account: Codable, Sendable {
      let balance: Mutex<Int>
      let lock = NSLock()
      let format: @Sendable (Int) -> String = { "\($0)" }

      init(_ balance: Int) { self.balance = Mutex(balance) }
      init(from decoder: any Decoder) throws { self.balance = Mutex(try Int(from: decoder)) }
      func encode(to encoder: any Encoder) throws {
        try self.balance.withLock { $0 }.encode(to: encoder)
      }
    }
    struct Row: Codable {
      enum CodingKeys: CodingKey { case count }
      @Text var count = 7
      var position = 0
      lazy var square = self.count * self.count
    }
    struct Table: Codable {
      enum CodingKeys: CodingKey { case rows }
      var rows: [Row]
      var positions: [String: Set<Int>] = [:]

      init(_ rows: [Row]) {
        self.rows = rows
        for index in rows.indices {
          self.rows[index].position = index
          self.positions["\(index % 9)", default: []].insert(index)
        }
      }
      init(from decoder: any Decoder) throws {
        self.init(try decoder.container(keyedBy: CodingKeys.self).decode([Row].self, forKey: .rows))
      }
    }
    struct Catalog: Codable, PartlyEncoded {
      enum CodingKeys: CodingKey { case titles }
      static let transientFields: Set<String> = ["lastMatch"]
      var titles = ["a"]
      var lastMatch: Int?
      var price = 0
    }
    var row = Row(count: 3)
    #expect(row.square == 9)
    await self.expectSurvival(of: Table([Row](repeating: row, count: 5000)))
    await self.expectSurvival(of: [Account(5)])
    await self.expectSurvival(of: Catalog(lastMatch: 1))
    await self.expectLoss(of: "price", in: Catalog(lastMatch: 1, price: 2))
  }

  @Test("A command with a key for each property is decoded only once")
  func noComparison() {
    struct Identifier: Codable, RawRepresentable { var rawValue: UUID }
    struct Name: Codable, RawRepresentable { var rawValue: String }
    enum Colour: String, Codable { case red }
    enum Kind: Codable {
      case none
      case pair(Int, name: String?)
    }
    struct Command: Codable {
      enum CodingKeys: String, CodingKey {
        case witness, note, count, id, name, colour, kinds, date, time
        case item = "thing"
      }
      var witness = Witness()
      var item = "tea"
      var note: String?
      var count: Int?
      var id = Identifier(rawValue: UUID())
      var name: Name? = Name(rawValue: "a")
      var colour = Colour.red
      var kinds = ["a": [Kind.none, .pair(1, name: nil)]]
      var date = Date()
      var time = Timestamp.epoch
    }
    let counter = Witness.Counter()
    Witness.$decodings.withValue(counter) { #expect(self.rejection(Command()) == "") }
    #expect(counter.count.load(ordering: .relaxed) == 1)
  }

  @Test("A snapshot that is encoded by hand is checked too, but a response in it is not")
  func byHand() async throws {
    let lossy = Buy<Int>(quantity: 5)
    await #expect(throws: EncodingError.self) {
      try await SnapshotEncoding.checking { [UInt8](encoding: lossy) }
    }
    try await SnapshotEncoding.checking {
      var writer = PayloadWriter()
      writer.encode(response: lossy)
    }
  }
}
