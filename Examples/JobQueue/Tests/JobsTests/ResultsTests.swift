import Foundation
import Testing

@testable import jobs

@Suite("The results of jobs")
struct ResultsTests {
  @Test("Only the greatest token leaves a result, and only one")
  func fences() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "results-\(UUID())").path
    defer { try? FileManager.default.removeItem(atPath: directory) }
    let results = try Results(in: directory)
    #expect(try results.begin("j", token: 3))
    #expect(try results.begin("j", token: 7))
    #expect(throws: Results.OutdatedToken.self) { try results.begin("j", token: 3) }
    #expect(throws: Results.OutdatedToken.self) { try results.finish("j", token: 3, with: "old") }
    #expect(try results.finish("j", token: 7, with: "new"))
    #expect(try !results.finish("j", token: 7, with: "again"))
    #expect(try !results.begin("j", token: 9))
    #expect(throws: Results.OutdatedToken.self) { try results.finish("j", token: 3, with: "old") }
    #expect(try results.begin("k", token: 1))
    #expect(
      try String(contentsOfFile: directory + "/j", encoding: .utf8)
        == "3 begun\n7 begun\n7 result new\n")
  }
}
