import RaftPlatform
import TestPace
import Testing

@testable import Raft

@Suite("The log on standard error", .longRun)
struct LineWriterTests {
  @Test("A reader that stalls or ends costs records, which are counted, and nothing else")
  func stalledReader() throws {
    var ends: [Int32] = [-1, -1]
    try #require(pipe(&ends) == 0)
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    let writer = LineWriter(ends[1])
    let logger = NodeLogger { writer.add($0, as: .text) }
    var buffer = [UInt8](repeating: 0, count: 1 << 16)
    func endOfLine() -> String {
      while case let count = read(ends[0], &buffer, 1 << 16), count > 0 {
        if buffer[count - 1] == 10 { return String(decoding: buffer[..<count], as: UTF8.self) }
      }
      return ""
    }
    logger.log(.error, String(repeating: "\u{1}", count: 200_000))
    for _ in 0..<3 { logger.log(.error, "dropped") }
    #expect(!endOfLine().contains("dropped"))
    writer.flush(within: .seconds(60))
    logger.log(.info, "next")
    #expect(endOfLine().hasSuffix("Z info next dropped_before=3\n"))
    close(ends[0])
    logger.log(.error, "unread")
    writer.flush(within: .seconds(60))
    close(ends[1])
  }
}
