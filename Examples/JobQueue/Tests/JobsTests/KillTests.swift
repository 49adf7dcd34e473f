import Foundation
import RaftService
import Testing

@testable import jobs

@Suite("Servers and workers as processes")
struct KillTests {
  /// Reproducible random numbers from a seed: SplitMix64.
  private struct Seeded: RandomNumberGenerator {
    var state: UInt64

    mutating func next() -> UInt64 {
      self.state &+= 0x9E37_79B9_7F4A_7C15
      var mixed = self.state
      mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
      mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
      return mixed ^ (mixed >> 31)
    }
  }

  private struct StillWaiting: Error {
    let jobs: [Job]
  }

  @Test(
    "Every job is done once, although workers and servers are killed and suspended",
    .timeLimit(.minutes(1)))
  func survivesKills() async throws {
    let chosen = ProcessInfo.processInfo.environment["SEED"].flatMap { UInt64($0) }
    let seed = chosen ?? .random(in: 0..<1_000_000)
    print("SEED=\(seed) repeats this order of kills")
    let processes = try await Processes(workers: 4)
    defer { processes.removeDirectory() }
    do {
      defer { processes.end() }
      try await Self.addJobs(to: processes, killing: Seeded(state: seed))
    } catch {
      Issue.record("\(error)\nThe processes have printed:\n\(processes.output)")
    }

    var tries = 0
    for (name, text) in Self.jobs {
      let lines = try processes.lines(of: name)
      tries += lines.count - 1
      // The tokens never go back, and the last line alone has a result.
      #expect(lines.map(\.token) == lines.map(\.token).sorted(), "\(name)")
      #expect(lines.dropLast().allSatisfy { $0.step == "begun" }, "\(name): \(lines)")
      #expect(lines.last?.step == "result \(text.uppercased())")
    }
    print("\(Self.jobs.count) jobs are done, after \(tries) tries")
  }

  private static let jobs = (1...80).map { (name: "job-\($0)", text: "this is job \($0)") }

  /// Adds all jobs, two between each kill and the next, and waits until the queue is empty.
  private static func addJobs(to processes: Processes, killing kills: Seeded) async throws {
    var random = kills
    let queue = try RaftClient<JobQueue>(processes.peers)
    for (index, job) in self.jobs.dropLast().enumerated() {
      try await queue.write(Add(name: job.name, work: job.text), within: .seconds(30))
      guard index % 2 == 1 else { continue }
      let pause = Duration.milliseconds(Int.random(in: 0...300, using: &random))
      try await ContinuousClock().sleep(for: pause)
      processes.resumeWorkers()
      let worker = Int.random(in: 0..<4, using: &random)
      switch Int.random(in: 0..<10, using: &random) {
      case 0: try processes.restartServer(Int.random(in: 0..<3, using: &random))
      case 1...2:
        let time = Duration.milliseconds(Int.random(in: 1500...3000, using: &random))
        try processes.suspendWorker(worker, for: time)
      default: try processes.replaceWorker(worker)
      }
    }
    processes.resumeWorkers(until: .now + .seconds(3))
    // The last one by the program, as a user would.
    if let last = self.jobs.last { #expect(try processes.run("add", last.name, last.text) == 0) }

    let deadline = ContinuousClock.now + .seconds(30)
    while case let waiting = try await queue.read(List()), !waiting.isEmpty {
      guard ContinuousClock.now < deadline else { throw StillWaiting(jobs: waiting) }
      try await ContinuousClock().sleep(for: .milliseconds(100))
    }
  }
}
