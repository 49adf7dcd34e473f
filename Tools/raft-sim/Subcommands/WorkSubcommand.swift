import RaftCommandLine
import RaftSimulator

/// Runs seeds for another process of this program, and reports each in one line.
struct WorkSubcommand {
  let options: RunOptions

  func run() {
    _ = Runner(scenario: self.options.scenario, seeds: self.options.seeds, jobs: 1) { report in
      Output.write(ReportLine.of(report) + "\n")
      return true
    }.run()
  }
}
