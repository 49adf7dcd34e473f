import Raft
import Testing

@Suite("A loss is found behind wrappers, in any order, and in values that cannot be encoded")
struct HiddenLossTests {
  private struct Buy: Codable, Hashable {
    enum CodingKeys: CodingKey { case item }
    var item = "tea"
    var quantity = 1
  }

  /// Hides the type of its content from the encoder.
  private struct Wrapper<Content: Codable & Sendable>: Codable {
    var content: Content

    init(_ content: Content) { self.content = content }
    init(from decoder: any Decoder) throws { self.content = try Content(from: decoder) }
    func encode(to encoder: any Encoder) throws { try self.content.encode(to: encoder) }
  }

  private struct Money: Codable {
    var cents: Int
    var currency = "EUR"

    init(cents: Int, currency: String) { (self.cents, self.currency) = (cents, currency) }
    init(from decoder: any Decoder) throws { self.cents = try Int(from: decoder) }
    func encode(to encoder: any Encoder) throws { try self.cents.encode(to: encoder) }
  }

  private enum Status {
    case open, closed
    case failed(String)
  }

  private struct User: Hashable {
    var id = 0
    var name = ""

    static func == (left: Self, right: Self) -> Bool { left.id == right.id }
    func hash(into hasher: inout Hasher) { hasher.combine(self.id) }
  }

  private struct Voucher: Codable {
    enum CodingKeys: CodingKey { case number }
    var number = 1
    var row: Character = "A"
    var code: Substring = "A"
    var status = Status.open
    var owner = User()
    var guests = [User(id: 1)]
    var staff: Set<User> = [User(id: 2), User(id: 3)]
  }

  /// Why a node rejects a command; empty if it is accepted.
  private func rejection<Value: Codable & Sendable>(_ command: Value) -> String {
    var writer = PayloadWriter()
    writer.encode(command, of: CodingFixture.Register<Value>.self)
    return writer.rejection ?? ""
  }

  @Test("A wrapper that calls encode(to:) of its content hides nothing")
  func wrappers() {
    let lossy = Buy(quantity: 5)
    #expect(self.rejection(Wrapper([Buy()])) == "")
    #expect(self.rejection(Wrapper(Wrapper([Buy()]))) == "")
    #expect(self.rejection(Wrapper([lossy])).contains("quantity"))
    #expect(self.rejection(Wrapper(Wrapper([lossy]))).contains("quantity"))
  }

  @Test("Neither does a set that is written in sorted order")
  func sortedSet() {
    struct Cart: Codable {
      var items: Set<Buy>

      func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(self.items.sorted { $0.item < $1.item }, forKey: .items)
      }
    }
    #expect(self.rejection(Cart(items: [Buy(), Buy(item: "rum")])) == "")
    #expect(
      self.rejection(Cart(items: [Buy(), Buy(item: "rum", quantity: 5)])).contains("quantity"))
  }

  @Test("Each element of a command is compared, wherever its hash puts it")
  func allElements() {
    for lossy in 0..<64 {
      var prices: [Int: Money] = [:]
      for key in 0..<64 { prices[key] = Money(cents: key, currency: key == lossy ? "USD" : "EUR") }
      #expect(
        self.rejection(prices).contains("\"currency\" of Money comes back with another value"))
    }
  }

  @Test("A property without a key need not be Encodable or Equatable, and its == is not trusted")
  func withoutKey() {
    let ann = User(id: 2, name: "ann")
    #expect(self.rejection(Voucher()) == "")
    #expect(self.rejection(Voucher(row: "F")).contains("\"row\" of Voucher would be lost"))
    #expect(self.rejection(Voucher(code: "xyz")).contains("\"code\""))
    #expect(self.rejection(Voucher(status: .closed)).contains("\"status\""))
    #expect(self.rejection(Voucher(owner: User(name: "ann"))).contains("\"owner\""))
    #expect(self.rejection(Voucher(guests: [User(id: 1, name: "ann")])).contains("\"guests\""))
    #expect(self.rejection(Voucher(staff: [ann, User(id: 3)])).contains("\"staff\""))
  }

  @Test("A pointer, a task, and a regular expression that has matched are not lost")
  func noData() throws {
    final class Rule: Codable, @unchecked Sendable {
      let pattern: String
      let regex: Regex<AnyRegexOutput>
      let scratch = UnsafeMutablePointer<Int>.allocate(capacity: 1)
      let task = Task<Void, Never> {}

      init(_ pattern: String) throws {
        self.pattern = pattern
        self.regex = try Regex(pattern)
      }
      convenience init(from decoder: any Decoder) throws { try self.init(String(from: decoder)) }
      deinit { self.scratch.deallocate() }

      func encode(to encoder: any Encoder) throws { try self.pattern.encode(to: encoder) }
    }
    let rule = try Rule("a+b")
    let hasMatched: Bool = try rule.regex.firstMatch(in: "aab") != nil
    #expect(hasMatched)
    #expect(self.rejection(rule) == "")
  }
}
