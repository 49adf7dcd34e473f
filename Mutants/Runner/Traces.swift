import Glibc
import RaftEngine
import RaftSimulator

extension Main {
  /// Writes the first run in which the mutant misbehaves as a trace, and that of the unchanged
  /// engine beside it.
  ///
  /// The checkers only choose the seed and the length, because they are far faster than TLC. The
  /// traces come from new runs without them. Later seeds run longer.
  static func writeTraces(_ mutant: Int, _ seeds: Range<Int>, to path: String) -> Never {
    Mutation.hasPreconditions = false
    let profiles = Profile.all.filter { $0 != .calm }
    for seed in seeds {
      print("seed \(seed)")
      fflush(nil)
      var scenario = Scenario(
        seed: UInt64(seed), profile: profiles[seed % profiles.count], steps: 2000 + 4 * seed)
      guard let violation = Self.violation(of: scenario, mutant, 20) else { continue }
      scenario.steps = min(scenario.steps, violation.step + 1)
      for (number, ending) in [(0, "unchanged"), (mutant, "trace")] {
        guard let file = fopen("\(path).\(ending)", "w") else { exit(64) }
        Mutation.active = number
        _ = Simulation(scenario).recordActions { line in
          // The mutant may end the process in any step.
          fputs(line + "\n", file)
          fflush(file)
        }
        fclose(file)
      }
      break
    }
    exit(0)
  }
}
