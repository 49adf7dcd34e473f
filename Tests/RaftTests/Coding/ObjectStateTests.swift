import Foundation
import Raft
import RaftMemoryStore
import Testing

@Suite("A state with objects is encoded before further commands change them")
struct ObjectStateTests {
  private final class Account: Codable, @unchecked Sendable { var balance = 0 }

  /// Hides its object from the encoder.
  private struct Wallet: Codable {
    let account: Account

    init(_ account: Account) { self.account = account }
    init(from decoder: any Decoder) throws { self.account = try Account(from: decoder) }
    func encode(to encoder: any Encoder) throws { try self.account.encode(to: encoder) }
  }

  private indirect enum Tree<Leaf: Codable & Sendable>: Codable {
    case empty
    case leaf(name: String, Leaf?)
    case branch([Tree])
  }

  @Test("A snapshot has the objects as they were, wherever they are", arguments: 0..<5)
  func frozen(way: Int) async throws {
    let account = Account()
    func expectUnchanged(_ value: some Codable & Sendable) async throws {
      var machine = CodingFixture.Register(value: value)
      let expected = try CodingFixture.bytes(machine)
      let meta = try await CodingFixture.snapshot(of: machine).meta
      let frozen = try await machine.freeze()
      account.balance += 1
      let writer = try await MemorySnapshotStore().begin(
        SnapshotMeta(lastLogID: meta.lastLogID, membership: meta.membership))
      try await frozen.write(to: SnapshotSink(writer))
      #expect(try await writer.commit().read().readToEnd().bytes == expected)
    }
    let values: [any Codable & Sendable] = [
      account, [account], SortedMap(["a": [1: account]]), [Wallet(account)],
      Tree.branch([.empty, .leaf(name: "a", account)]),
    ]
    try await expectUnchanged(values[way])
  }

  @Test("Values are still copied, also those that keep their storage in objects")
  func values() {
    struct Cached: Codable, PartlyEncoded {
      enum CodingKeys: CodingKey { case names }
      static let transientFields: Set<String> = ["cache"]
      var names: [String] = []
      var cache: Account?
      lazy var first = Account()
    }
    let types: [Any.Type] = [
      [String: Set<Int>].self, SortedMap<UUID, Data>.self, Tree<URL>.self, Tree<Decimal?>.self,
      [TimeZone: DateComponents].self, (Date, Timestamp, Duration).self, Membership.self,
      Cached.self,
    ]
    for type in types { #expect(!TypeLayout(type).mayHoldObjects, "\(type)") }
    #expect(TypeLayout([any Codable].self).mayHoldObjects)
  }
}
