import Testing

@testable import Raft

@Suite("The hash of a state depends on its content alone")
struct StateHasherTests {
  private enum Phase: Codable {
    case idle, done
    case running([Int], on: String)
  }

  private struct Job: Codable {
    var steps: [Int]? = [1, 2]
    var phase = Phase.idle
  }

  private struct State: Codable {
    var jobs = ["a": Job(), "b": Job(steps: [3, 4])]
    var pairs: Set<[Int]> = [[1, 2], [3, 4]]
    var queue: [String?] = ["x", nil, "y"]
    var bytes: [UInt8] = Array(0..<20)
    var level = 0.5
    var note: Int?? = nil
  }

  /// Writes its sets in their own order, in all the ways that an application may.
  private struct Converting: Encodable {
    private struct Stored: Encodable { let members: [Int] }
    private enum CodingKeys: CodingKey { case members, stored, groups, direct, list }

    var members: Set<Int>
    var groups: [UInt64: Set<Int>]

    func encode(to encoder: any Encoder) throws {
      var container = encoder.container(keyedBy: CodingKeys.self)
      try container.encode(Array(self.members), forKey: .members)
      try container.encode(Stored(members: Array(self.members)), forKey: .stored)
      try container.encode(self.groups.mapValues { Array($0) }, forKey: .groups)
      try self.groups.encode(to: container.superEncoder(forKey: .direct))
      var list = container.nestedUnkeyedContainer(forKey: .list)
      for member in self.members { try list.encode(member) }
    }
  }

  private final class Link: Encodable { var next: Link? }

  private static func hash(_ state: some Encodable) throws -> UInt64 {
    try StateHasher(readsObjects: true).hash(state: state)
  }

  @Test("Every change of content, or of the order of a stored array, changes it")
  func changes() throws {
    let changes: [(inout State) -> Void] = [
      { _ in }, { $0.jobs["a"]?.steps = [2, 1] }, { $0.jobs["a"]?.steps = [] },
      { $0.jobs["a"]?.steps = nil }, { $0.jobs["a"]?.phase = .done },
      { $0.jobs["a"]?.phase = .running([1, 2], on: "") },
      { $0.jobs["a"]?.phase = .running([2, 1], on: "") },
      { $0.jobs = ["b": Job(), "a": Job(steps: [3, 4])] }, { $0.pairs = [[1, 4], [3, 2]] },
      { $0.queue.reverse() }, { $0.queue.swapAt(0, 1) }, { $0.queue.append(nil) },
      { $0.bytes.swapAt(0, 1) }, { $0.bytes.swapAt(18, 19) }, { $0.bytes.append(0) },
      { $0.level = -0.5 }, { $0.note = 0 },
    ]
    let hashes = try changes.map { change in
      var state = State()
      change(&state)
      return try Self.hash(state)
    }
    #expect(Set(hashes).count == changes.count)
  }

  @Test("The order of sets and dictionaries does not, however they are encoded")
  func hashOrder() throws {
    let states = (0..<8).map { size in
      var members = Set<Int>(minimumCapacity: 50 << size)
      members.formUnion(0..<50)
      var groups = [UInt64: Set<Int>](minimumCapacity: 50 << size)
      for key in 0..<20 as Range<UInt64> { groups[key] = members }
      return Converting(members: members, groups: groups)
    }
    #expect(Set(states.map { Array($0.members) }).count > 1)
    #expect(Set(try states.map { try Self.hash($0) }).count == 1)
    var other = states[0]
    other.members.remove(7)
    #expect(try Self.hash(other) != Self.hash(states[0]))
  }

  @Test("Nor does what snapshots, processors or upgrades may change")
  func equivalents() throws {
    #expect(try Self.hash(State(note: .some(nil))) == Self.hash(State()))
    #expect(try Self.hash(State(level: .nan)) == Self.hash(State(level: -.nan)))
    #expect(try Self.hash(SortedMap(State().jobs)) == Self.hash(State().jobs))
  }

  @Test("It is the same in every process and release, or else StateComparison.method changes")
  func golden() throws {
    #expect(try Self.hash(State()) == 0xD518_BC9C_3E01_9CC0)
  }

  @Test("Hashing ends at an object in a copy, and at its limit, even in a cycle")
  func interruptions() {
    let link = Link()
    #expect(throws: StateHasher.Interruption.object) {
      try StateHasher(readsObjects: false).hash(state: [link])
    }
    #expect(throws: StateHasher.Interruption.limit) {
      try StateHasher(readsObjects: true, workMax: 10).hash(
        state: [UInt8](repeating: 0, count: 999))
    }
    link.next = link
    defer { link.next = nil }
    #expect(throws: StateHasher.Interruption.limit) {
      try StateHasher(readsObjects: true, workMax: 5000).hash(state: link)
    }
  }
}
