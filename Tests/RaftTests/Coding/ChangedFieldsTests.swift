import Raft
import Testing

/// A machine whose commands do nothing.
private protocol Idle: StateMachine, Codable
where Command == [ChangedFieldsTests.Order], Response == Void {}

extension Idle {
  func apply(_ command: [ChangedFieldsTests.Order], in context: ApplyContext) {}
}

@Suite("Fields that another build wrote, or did not write, are not lost silently")
struct ChangedFieldsTests {
  fileprivate struct Order: Codable, Hashable { var seats = 1 }

  private struct LaterOrder: Codable, Hashable {
    var seats = 1
    var coupon: String?
  }

  private struct First: Idle {
    var sold = 0
    var last = Order()
  }

  private struct Second: Idle {
    struct Order: Codable { var seats = 1, row = 9 }
    static var version: Int { 2 }
    var sold = 0
    var refunds = 3
    var last = Order()
  }

  private struct Unversioned: Idle {
    var sold = 0
    var refunds = 0
    var last = Order()
  }

  private struct Retiring: Idle {
    static var retiredFields: Set<String> { ["coupon", "refunds", "last.seats"] }
    struct Order: Codable {}
    var sold = 0
    var last = Order()
  }

  private func restoring<Machine: StateMachine>(
    _ machine: Machine, from source: some StateMachine, checksFields: Bool = true
  ) async throws -> Machine {
    var machine = machine
    let snapshot = try await CodingFixture.snapshot(of: source, checksFields: checksFields)
    try await machine.restore(from: snapshot.meta, reading: snapshot.read())
    return machine
  }

  private func failure(_ body: () async throws -> Any) async -> String {
    String(describing: await #expect(throws: DecodingError.self) { _ = try await body() })
  }

  @Test("An unknown field is an error with its path, unless it is retired or not checked")
  func unknownFields() async throws {
    let orders = [LaterOrder(), LaterOrder(coupon: "x")]
    let nested = try CodingFixture.bytes(["hold": orders])
    let text = await self.failure { try CodingFixture.value([String: [Order]].self, nested) }
    #expect(text.contains("hold.coupon") && text.contains("retiredFields"))
    var reader = PayloadReader(try CodingFixture.bytes(orders))
    #expect(try First.decode(reader).count == 2)
    reader.rejectsUnknownFields = true
    #expect(throws: DecodingError.self) { try First.decode(reader) }
    #expect(try Retiring.decode(reader).count == 2)
    #expect(try CodingFixture.value(Order.self, CodingFixture.bytes(LaterOrder())) == Order())
    // A range reads two elements.
    let triple = try CodingFixture.bytes([1, 2, 3])
    #expect(
      await self.failure { try CodingFixture.value(Range<Int>.self, triple) }.contains("element"))
  }

  @Test("A type may write what it does not read, also in a set")
  func writtenOnly() throws {
    struct Square: Codable, Hashable {
      var side: Int
      func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingFixture.Key.self)
        try container.encode(self.side, forKey: "side")
        if self.side > 5 { try container.encode(["m2": self.side * self.side], forKey: "area") }
      }
    }
    let squares = Set((0..<20).map(Square.init))
    #expect(try CodingFixture.copy(squares) == squares)
    let more = try CodingFixture.bytes([["side": 6, "area": 1], ["side": 1, "area": 1]])
    #expect(throws: DecodingError.self) { try CodingFixture.value([Square].self, more) }
  }

  @Test("A command that is encoded by hand must pass the machine's decode")
  func byHand() {
    struct Mismatched: Idle {
      static func encode(_ command: [Order], into writer: inout PayloadWriter) {
        writer.encode(command.map { LaterOrder(seats: $0.seats, coupon: "x") })
      }
    }
    var writer = PayloadWriter()
    writer.encode([], of: Mismatched.self)
    #expect(writer.rejection == nil)
    writer.encode([Order()], of: Mismatched.self)
    #expect(writer.rejection?.contains("coupon") == true)
  }

  @Test("A higher version adds properties with their initial values, and can be rolled back")
  func addedProperties() async throws {
    let second = try await self.restoring(Second(), from: First(sold: 5, last: Order(seats: 2)))
    #expect([second.sold, second.refunds, second.last.seats, second.last.row] == [5, 3, 2, 9])
    #expect(try await self.restoring(First(), from: second).sold == 5)
  }

  @Test("Without a higher version, a property is added too, but is not dropped")
  func sameVersion() async throws {
    let added = try await self.restoring(Unversioned(refunds: 7), from: First(sold: 5))
    #expect([added.sold, added.refunds] == [5, 7])
    let source = Unversioned(sold: 5)
    #expect(
      await self.failure { try await self.restoring(First(), from: source) }.contains("refunds"))
    #expect(try await self.restoring(First(), from: source, checksFields: false).sold == 5)
    #expect(try await self.restoring(Retiring(), from: source).sold == 5)
  }

  @Test("A field that comes back with another value is rejected when it is written")
  func changedValue() {
    struct Tagged: Codable {
      var tag = 0
      init(tag: Int) { self.tag = tag }
      init(from decoder: any Decoder) {}
    }
    struct Machine: StateMachine, Codable {
      func apply(_ command: Tagged, in context: ApplyContext) {}
    }
    var writer = PayloadWriter()
    writer.encode(Tagged(tag: 0), of: Machine.self)
    #expect(writer.rejection == nil)
    writer.encode(Tagged(tag: 1), of: Machine.self)
    #expect(writer.rejection?.contains("\"tag\"") == true)
  }

  @Test("Arrays know their length, and numbers are read as bytes")
  func arrays() throws {
    #expect(try CodingFixture.copy([SIMD3<Float>(1, 2, 3)]) == [[1, 2, 3]])
    #expect(
      try CodingFixture.value([UInt8].self, CodingFixture.bytes([1, 255] as [Int])) == [1, 255])
  }

  @Test("A renamed property is not reset")
  func renamedProperty() async {
    struct Renamed: Idle {
      static var version: Int { 2 }
      var sales = 0
      var last = Order()
    }
    let text = await self.failure {
      try await self.restoring(Renamed(), from: First(sold: 5), checksFields: false)
    }
    #expect(text.contains("sold"))
  }
}
