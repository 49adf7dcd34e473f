import Raft
import RaftCollections
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftSessions
import TestPace
import Testing

@testable import raft_kv

@Suite("Client data is not retained or multiplied", .realTime, .timeLimit(.minutes(5)))
struct MemoryTests {
  private static func results(_ text: String, count: Int) -> KVResponse {
    let value = VersionedValue(value: text, version: 7)
    return KVResponse(
      value: value,
      addition: .transaction(isMet: true, results: Array(repeating: value, count: count)))
  }

  @Test("Short and long values know their length in JSON", arguments: [1, 1000])
  func escapedLength(count: Int) {
    let text = String(repeating: "é\"\n\u{1}", count: count)
    #expect(VersionedValue(value: text, version: 1).escapedByteCount == 12 * count)
  }

  @Test("The history releases the values that it forgets")
  func history() {
    var history = ChangeHistory()
    let value = VersionedValue(value: String(repeating: "v", count: 1 << 20), version: 1)
    for revision in UInt64(1)...100 {
      history.add(.init(revision: revision, key: Key(""), value: value))
    }
    #expect(history.retainedBytes == 32 << 20)
  }

  @Test("A removed key does not stay in the tree as a bound")
  func bounds() {
    var map = ValueMap()
    let keys = (100..<300).map { Key($0.isMultiple(of: 7) ? "\($0) kept" : "\($0) removed") }
    for key in keys { map[key] = VersionedValue(value: "", version: 1) }
    for key in keys where key.text.hasSuffix("removed") { map[key] = nil }
    var content = ""
    dump(map, to: &content)
    #expect(content.contains("kept") && !content.contains("removed"))
    #expect(keys.allSatisfy { (map[$0] != nil) == $0.text.hasSuffix("kept") })
  }

  @Test(
    "The responses of a batch share a budget, which counts escapes",
    arguments: ["v", "\u{1}", "\""])
  func budget(character: String) throws {
    let response = Self.results(String(repeating: character, count: 1000), count: 50)
    var budget = ResponseBudget(bytes: 20_000)
    let bytes = [budget.fit(response), budget.fit(response)].jsonBytes()
    #expect((18_000..<26_000).contains(bytes.count))
    let root = try JSONDocument(bytes).root
    #expect(try VersionedValue(json: root[0]["results"][0]["value"]) == response.value)
    #expect(try root[1]["value"].json().text() == #"{"omitted_bytes":1000,"version":7}"#)
    // Short values, and the first result, need no budget.
    budget = ResponseBudget(bytes: 0)
    for whole in [Self.results(response.value?.value ?? "", count: 1), Self.results("a", count: 9)]
    {
      #expect(budget.fit(whole).jsonBytes() == whole.jsonBytes())
    }
  }

  @Test("A receipt of a gigabyte is stored as discarded, in a form that all releases read")
  func receipts() throws {
    let position = LogID(term: 1, node: 1, index: 9)
    let huge = KVReceipt(
      logID: position, response: Self.results(String(repeating: "v", count: 1 << 20), count: 1024))
    var writer = PayloadWriter()
    writer.encode(huge)
    var reader = PayloadReader(writer.bytes)
    let restored: KVReceipt = try reader.decode()
    #expect(restored.response.addition == .rejection(.responseDiscarded))
    #expect(restored.byteCount == huge.byteCount)
    #expect(
      String(decoding: writer.bytes, as: UTF8.self).hasSuffix(
        #""index":9},"data":{"value":null,"discarded":true},"membership":null}"#))
    let escaped = Self.results(String(repeating: "\u{1}", count: 100), count: 1)
    #expect(KVReceipt(logID: position, response: escaped).byteCount == 2 * 632)
  }

  @Test("Long writes take turns, and all get one", arguments: [(6, 2), (17, 1)])
  func queue(mebibytes: Int, atOnce: Int) async {
    let (queue, running) = (WriteQueue(), Guarded(0))
    await withDiscardingTaskGroup { group in
      for _ in 0..<50 {
        group.addTask {
          await queue.withRoom(for: mebibytes << 20) {
            running.withLock { $0 += 1 }
            await Task.yield()
            #expect(running.withLock { $0 } <= atOnce)
            running.withLock { $0 -= 1 }
          }
        }
      }
    }
  }

  @Test("The body of an operator's request is short")
  func operators() async throws {
    try await ServerUnderTest.withOne { server in
      let body = "[" + String(repeating: "1,", count: 40_000) + "1]"
      let response = try await server.ask("/change-membership", body)
      #expect(response.status == .contentTooLarge)
    }
  }
}
