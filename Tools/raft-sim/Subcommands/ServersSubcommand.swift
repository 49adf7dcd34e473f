import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
import RaftPlatform

/// Runs real servers and hosts under faults; of several seeds, each gets a process of its own.
struct ServersSubcommand: Equatable {
  static let help = Help(
    summary:
      "Runs real servers and hosts with an application, under faults and an operator's acts.",
    options: [
      Help.Option("seeds", "FIRST..LAST", "The seeds, inclusive. Default: 1..100."),
      Help.Option("steps", "N", "How many faults and acts each run has. Default: 10."),
      Help.Option("jobs", "N", "How many processes run at once. Default: 1."),
      Help.Option("sqlite", nil, "Of several seeds, run only those that use SQLite."),
      Help.Option("full-disks", nil, "Let the last step fill the disks of a majority."),
      Help.Option("migrations", nil, "Use SQLite, and let the last step deploy a migration."),
      Help.Option("archive", nil, "Archive the log in each run, and restore points of it."),
      Help.Option("logs", nil, "Print the servers' logs between the steps."),
    ],
    text: """
      The steps are printed for a single seed, and for each one that fails. A seed determines the
      features and the steps, but neither election timeouts nor the order of threads, so a failure may
      need several runs to recur. Half of the seeds use SQLite, in a build with that trait.
      """,
    examples: ["raft-sim servers --seeds 1..1000 --jobs 4", "raft-sim servers --seeds 42 --logs"])

  private let seeds: ClosedRange<UInt64>
  private let steps: Int
  private let jobs: Int
  private let showsLogs: Bool
  private let needsSQLite: Bool
  private let fillsDisks: Bool
  private let migrates: Bool
  private let archives: Bool

  init(_ words: Arguments) throws(UsageError) {
    self.seeds = try RunOptions.seeds(words.value("seeds") ?? "1..100")
    (self.needsSQLite, self.fillsDisks) = (words.has("sqlite"), words.has("full-disks"))
    (self.migrates, self.archives) = (words.has("migrations"), words.has("archive"))
    self.steps = try words.number("steps", in: 0...40) ?? 10
    (self.jobs, self.showsLogs) = (try words.number("jobs", in: 1...256) ?? 1, words.has("logs"))
  }

  func run() -> Never {
    Task.detached {
      do {
        let isSingle = self.seeds.lowerBound == self.seeds.upperBound
        try await isSingle ? self.runHere() : self.runInProcesses()
        exit(0)
      } catch {
        Output.writeError("\(error)\n")
        exit(1)
      }
    }
    while true { pause() }
  }

  private func runHere() async throws {
    var run = FaultRun(seed: self.seeds.lowerBound, stepCount: self.steps)
    if self.fillsDisks { run.endWithFullDisks() }
    if self.migrates { run.endWithMigration() }
    if self.archives { run.archiveLog() }
    Output.write("\(run)\n")
    // This ends a run whose virtual time stands still.
    alarm(UInt32(300 + 30 * self.steps))
    try await run.run(showsLogs: self.showsLogs) { Output.write("\($0)\n") }
  }

  private func runInProcesses() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-sim-")
    defer { directory.remove() }
    let state = Guarded((seeds: self.seeds.makeIterator(), count: 0, failed: [UInt64]()))
    let (progress, path) = (Guarded(ProgressLine(interval: .seconds(10))), directory.path)
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<self.jobs {
        group.addTask {
          while let seed = state.withLock({ $0.seeds.next() }) {
            if self.needsSQLite, !FaultRun(seed: seed, stepCount: 0).usesSQLite { continue }
            state.withLock { $0.count += 1 }
            progress.withLock { $0.show("seed \(seed)") }
            guard let text = try await self.failure(of: seed, errors: "\(path)/\(seed)") else {
              continue
            }
            progress.withLock { $0.clear() }
            state.withLock {
              $0.failed.append(seed)
              Output.writeError(text)
            }
          }
        }
      }
    }
    progress.withLock { $0.clear() }
    let (count, failed) = state.withLock { ($0.count, $0.failed.sorted()) }
    guard count > 0 else { throw Failure(.failed, "no seed uses SQLite: build with that trait") }
    guard failed.isEmpty else { throw Failure(.failed, "these seeds failed: \(failed)") }
    Output.write("all \(count) seeds passed\n")
  }

  /// The steps and the error of a run; `nil` if it passes.
  private func failure(of seed: UInt64, errors: String) async throws -> String? {
    var words = ["servers", "--seeds", "\(seed)", "--steps", "\(self.steps)"]
    if self.fillsDisks { words.append("--full-disks") }
    if self.migrates { words.append("--migrations") }
    if self.archives { words.append("--archive") }
    let child = try await ChildProcess.start(
      CurrentExecutable.path(), words + (self.showsLogs ? ["--logs"] : []), standardError: errors)
    defer { unlink(errors) }
    let end = await child.end(within: .seconds(86400))
    guard end != .exited(0) else { return nil }
    let reason = String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self)
    return "\(child.output)seed \(seed) FAILED (\(end?.description ?? "no end")): \(reason)\n"
  }
}
