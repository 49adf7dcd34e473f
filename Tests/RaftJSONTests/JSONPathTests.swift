import RaftJSON
import TestPace
import Testing

@Suite("The paths of values", .realTime, .timeLimit(.minutes(1)))
struct JSONPathTests {
  /// Searching the text for each path would read 10^10 bytes.
  @Test("A path does not cost more the more text precedes it", arguments: ["7", "[]", "null"])
  func longArrays(element: String) throws {
    let count = 10_000
    let name = String(repeating: "n", count: 500_000)
    let list =
      String(repeating: " ", count: 500_000)
      + repeatElement(element, count: count).joined(separator: ",")
    let array = try JSONDocument("[1,[2],{\"\(name)\":[\(list)]}]").root[2][name]
    let paths = try array.elements().map { $0.mismatch(expected: "an object").path }
    let start = "$[2].\(name.prefix(64))…"
    #expect(paths == (0..<count).map { "\(start)[\($0)]" })
  }
}
