import Raft
import TestPace
import Testing

@testable import RaftCoordination

@Suite("Keys, transactions and their changes", .longRun)
struct TreeTests {
  @Test("A transaction changes all keys or none")
  func transactions() throws {
    var trial = CoordinationFixture()
    let both = Coordination.Transaction(
      if: [.init("a", version: nil), .init("b", version: nil)],
      [.put("a", [1]), .put("b", [2])])
    #expect(try trial.apply(.commit(both)) == .committed(revision: 1))
    #expect(try trial.apply(.commit(both)) == .conflict(key: "a", version: 1))
    #expect(
      try trial.apply(
        .commit(.init(if: [.init("c", version: 1)], [.delete("a")])))
        == .conflict(key: "c", version: nil))
    #expect(trial.coordination.revision == 1)
    let exchange = Coordination.Transaction(
      if: [.init("a", version: 1), .init("b", version: 1)],
      [.delete("a"), .put("b", [3]), .delete("absent")])
    #expect(try trial.apply(.commit(exchange)) == .committed(revision: 4))
    #expect(trial.coordination.entry(at: "a") == nil)
    #expect(trial.coordination.entry(at: "b") == .init(key: "b", value: [3], version: 4))
    #expect(
      trial.coordination.changes(under: "", since: 1)
        == .commits(
          [.init(revision: 4, changes: [.delete("a"), .put("b", [3])])], through: 4))
    #expect(try trial.apply(.commit(.init([.delete("a")]))) == .committed(revision: 4))
  }

  @Test("A transaction over too many keys or bytes is rejected, and so is a full tree")
  func rejections() throws {
    var trial = CoordinationFixture()
    func response(_ changes: [Coordination.Change]) throws -> Coordination.Response {
      try trial.apply(.commit(.init(changes)))
    }
    let keys = (0..<129).map { Coordination.Change.put("\($0)", []) }
    #expect(try response(keys) == .refused(.tooManyKeys))
    #expect(try response(keys.dropLast()) == .committed(revision: 2))
    #expect(try response([.put("", [])]) == .refused(.nameOutOfRange))
    let big = [UInt8](repeating: 7, count: 1 << 20)
    #expect(try response([.put("k", big)]) == .refused(.tooLarge))
    let value = Array(big.dropLast(2))
    var count = 0
    while case .committed = try response([.put("\(count % 10)\(count / 10)", value)]) { count += 1 }
    #expect(count == 63)
    #expect(try response([.put("x", value)]) == .refused(.full))
    #expect(try response([.delete("00")]) == .committed(revision: trial.index))
    #expect(try response([.put("00", value)]) == .committed(revision: trial.index))
    // The history has let go of what it could not keep.
    #expect(
      trial.coordination.changes(under: "", since: 2)
        == .tooFarBehind(revision: trial.coordination.revision))
  }

  @Test("Keys come in the order of their bytes, in pages, also where Unicode has them equal")
  func order() throws {
    var trial = CoordinationFixture()
    let keys = ["e\u{301}", "\u{e9}", "z", "Z", "e", "ef"]
    for key in keys { try trial.apply(.commit(.init([.put(key, Array(key.utf8))]))) }
    let sorted = keys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    let page = trial.coordination.entries(under: "")
    #expect(page.entries.map(\.value) == sorted.map { Array($0.utf8) })
    #expect(trial.coordination.entries(under: "e").entries.count == 3)

    for number in 0..<2500 { try trial.apply(.commit(.init([.put("n/\(number)", [])]))) }
    var found: [String] = []
    var isComplete = false
    while !isComplete {
      let page = trial.coordination.entries(under: "n/", after: found.last)
      found += page.entries.map(\.key)
      isComplete = page.isComplete
    }
    #expect(found == (0..<2500).map { "n/\($0)" }.sorted())
  }

  @Test("A watcher that is too far behind is notified, and misses nothing from then on")
  func gap() throws {
    var trial = CoordinationFixture()
    for number in 0..<10_050 { try trial.apply(.commit(.init([.put("k", [UInt8(number & 255)])]))) }
    for _ in 0..<2 {
      // Not compared within the macro, which would print a thousand commits.
      let isReported =
        trial.coordination.changes(under: "", since: 49) == .tooFarBehind(revision: 10_050)
      #expect(isReported)
      try trial.restart()
    }
    var revision: UInt64 = 50
    while revision < 10_050 {
      guard
        case .commits(let commits, let through) =
          trial.coordination.changes(under: "k", since: revision)
      else {
        Issue.record("a change after \(revision) is missing")
        return
      }
      #expect(commits.map(\.revision) == Array(revision + 1...through))
      revision = through
    }
    #expect(
      trial.coordination.changes(under: "", since: .max) == .commits([], through: .max))
  }
}
