import RaftCommandLine
import RaftConcurrency
import RaftHTTP

/// The subcommand that repeats runs of faults.
struct VerifySubcommand: Equatable, Sendable {
  let runs: Int
  let seed: UInt64

  init(_ arguments: Arguments) throws(UsageError) {
    self.runs = try arguments.number("runs", in: 1...10_000) ?? 1
    self.seed = try arguments.number("seed", in: 0...(UInt64.max / 2)) ?? 1
  }

  /// Performs all runs; ends after the first one with an error.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    var total = FaultRun.Tally()
    for seed in self.seed..<(self.seed + UInt64(self.runs)) {
      Output.write("run with seed \(seed)\n")
      let tally = Guarded(FaultRun.Tally())
      // Most servers merge what they get all the time, as others do after many more readings.
      let recentSize = seed % 3 == 0 ? "32" : "0"
      let report = try await FleetHarness(
        prefix: "sensor-fleet-verify-", isDataKept: false,
        arguments: ["--allow-cuts", "--recent-size", recentSize]
      ).run(Timeline(), until: stop) { rig throws(Failure) in
        let found = try await FaultRun(rig: rig, seed: seed).run()
        tally.withLock { $0 = found }
        return Report()
      }
      guard report.code == .done else { return report }
      let found = tally.withLock { $0 }
      total.faults.merge(found.faults) { $0 + $1 }
      total.acknowledged += found.acknowledged
      total.unknown += found.unknown
      total.epochs += found.epochs
    }
    var rows = [
      ["runs", "\(self.runs)"],
      ["readings acknowledged, all of them present", "\(total.acknowledged)"],
      ["readings of unknown outcome", "\(total.unknown)"],
      ["epochs with acknowledgements, each by one server", "\(total.epochs)"],
    ]
    rows += FaultRun.FaultKind.allCases.map { [$0.rawValue, "\(total.faults[$0] ?? 0)"] }
    return Report(output: TextTable.aligned(rows, left: 1))
  }
}
