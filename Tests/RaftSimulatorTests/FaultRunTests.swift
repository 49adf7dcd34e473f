import RaftConcurrency
import Testing

@testable import RaftFaultRun

@Suite("Real servers and hosts under faults", .serialized)
struct FaultRunTests {
  @Test(
    "Servers and hosts keep their promises, in memory and on SQLite", arguments: [false, true],
    [false, true])
  func promises(hosts: Bool, sqlite: Bool) async throws {
    let runs = (1...50).map { FaultRun(seed: $0, stepCount: 3) }
      .filter { $0.uses(.hosts) == hosts && $0.serverCount == 3 }
    let run = runs.first { $0.uses(.sqlite) == sqlite } ?? runs[1]
    let steps = Guarded("\(run)\n")
    do { try await run.run { line in steps.withLock { $0 += line + "\n" } } } catch {
      Issue.record(error, "\(steps.withLock { $0 })")
    }
  }

  @Test("Writes go on while hosts raise the version right after their restarts")
  func raise() async throws {
    var run = FaultRun(seed: 82)
    run.steps = [.lostResponses, .upgrade]
    try #require(run.uses(.hosts))
    try await run.run { _ in }
  }

  @Test("Hosts restore a lost block of each shared log, and outlast the loss of any file")
  func diskFaults() async throws {
    var run = FaultRun(seed: 82)
    run.steps = [.badBlocks, .badFile]
    try await run.run { _ in }
  }

  @Test("A seed fixes its plan, and twenty seeds take every step")
  func plans() {
    let runs = (1...20).map { FaultRun(seed: $0) }
    #expect(Set(runs.flatMap(\.steps)) == Set(FaultStep.allCases))
    for run in runs {
      let shorter = FaultRun(seed: run.seed, stepCount: 4)
      #expect("\(shorter)" == "\(run)" && run.steps.starts(with: shorter.steps))
    }
  }
}
