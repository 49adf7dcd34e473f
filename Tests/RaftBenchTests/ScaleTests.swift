import RaftCommandLine
import RaftConcurrency
import Testing

@testable import raft_bench

@Suite("The benchmark of large applications")
struct ScaleTests {
  private static func options(_ line: String) throws -> ScaleOptions {
    let words = line.split(separator: " ").map(String.init)
    let arguments = try Arguments(words, for: "scale", ScaleBench.help)
    return try ScaleOptions(#require(arguments))
  }

  @Test("Each subject has its usual size, and a state in memory has no migrations")
  func usualSizes() throws {
    let cases = try Self.options("--stores memory").cases
    #expect(cases.map(\.subject) == [.timers, .effects, .retries, .keys, .clients, .tenants])
    #expect(cases.map(\.size) == [100_000, 100_000, 100_000, 100_000, 100, 200])
  }

  @Test("Divided sizes are at least one")
  func dividedSizes() throws {
    let cases = try Self.options("--only keys,clients --stores memory --divide-by 1k").cases
    #expect(cases.map(\.size) == [100, 1])
  }

  @Test(
    "Options that cannot be measured are rejected",
    arguments: [
      "--only locks", "--only timers,", "--stores disk", "--only migrations --stores memory",
      "--divide-by 0", "--calls 0", "--first-port 65531",
    ])
  func rejections(_ line: String) {
    #expect(throws: UsageError.self) { try Self.options(line) }
  }

  @Test("The report divides each larger figure by the usual one, also if that is zero")
  func ratios() {
    let comparison = ScaleReport.Comparison(
      name: "keys, memory", usual: [("size", 2), ("idle", 0)], larger: [("size", 20), ("idle", 1)])
    let report = ScaleReport(comparisons: [comparison])
    #expect(
      report.text == """
        keys, memory  usual  larger   ratio
        size          2.000  20.000  10.000
        idle          0.000   1.000       -

        """)
    #expect(report.json.hasSuffix(#""ratio":{"size":10.0,"idle":null}}"# + "\n"))
  }

  @Test("Each number gets one call, and no more calls are in flight than allowed")
  func callsInFlight() async throws {
    let calls = Guarded((numbers: [Int](), running: 0, mostRunning: 0))
    try await (100..<300).forEach(inFlight: 4) { number in
      calls.withLock { calls in
        calls.numbers.append(number)
        calls.running += 1
        calls.mostRunning = max(calls.mostRunning, calls.running)
      }
      await Task.yield()
      calls.withLock { $0.running -= 1 }
    }
    #expect(calls.withLock { $0.numbers.sorted() } == Array(100..<300))
    #expect(calls.withLock { $0.mostRunning } <= 4)
  }
}
