import Glibc
import RaftConcurrency
import RaftEngine
import RaftFaultRun
import RaftSimulator

/// Runs seeds with one mutant switched on, up to the first that finds it, and says what did.
///
/// A seed in which the unchanged engine is found guilty too proves nothing: it is named, and the
/// next one runs.
///
/// Words: the mutant's number, the first seed, how many seeds, the steps of a run, `on` or `off`
/// for the engine's preconditions, how many seconds of work a run may take, and the kind of run,
/// such as `engines`. Or `trace`, the mutant's number, the first and the last seed, and a path.
@main
enum Main {
  static func main() {
    let words = CommandLine.arguments.dropFirst().map { $0 }
    if words.count == 5, words[0] == "trace", let mutant = Int(words[1]), let first = Int(words[2]),
      let last = Int(words[3])
    {
      Self.writeTraces(mutant, first..<(last + 1), to: words[4])
    }
    guard words.count == 7, let mutant = Int(words[0]), let first = UInt64(words[1]),
      let count = UInt64(words[2]), let steps = Int(words[3]), let seconds = Int(words[5])
    else { exit(64) }
    if words[6] == "shared-log" { Self.crashSharedLog(mutant, first..<(first + count)) }
    if words[6] == "servers" { Self.runServers(mutant, first..<(first + count)) }
    guard let kind = Scenario.Kind(rawValue: words[6]) else { exit(64) }
    if kind != .engines { SimulatedExecutor.install() }
    Mutation.hasPreconditions = words[4] == "on"
    // A mutant that collects without end must not take the machine with it. Each node that lost
    // power keeps the mapping of its flight recording, which is mostly untouched.
    let bytesMax: rlim_t = kind == .engines ? 4 << 30 : 64 << 30
    var memory = rlimit(rlim_cur: bytesMax, rlim_max: bytesMax)
    setrlimit(__rlimit_resource_t(RLIMIT_AS.rawValue), &memory)
    for seed in first..<(first + count) {
      print("seed \(seed)")
      fflush(nil)
      let scenario = Scenario(seed: seed, kind: kind, steps: steps)
      guard let violation = Self.violation(of: scenario, mutant, seconds) else { continue }
      if mutant > 0, let unchanged = Self.violation(of: scenario, 0, seconds) {
        print("guilty \(unchanged.property.rawValue)")
        continue
      }
      print("found \(violation.property.rawValue)")
      print(violation.evidence)
      exit(1)
    }
  }

  /// Runs the crash test of the shared log, which needs real threads.
  private static func crashSharedLog(_ mutant: Int, _ seeds: Range<UInt64>) -> Never {
    Mutation.active = mutant
    Task.detached {
      for seed in seeds {
        print("seed \(seed)")
        fflush(nil)
        do { _ = try await SharedRun.crashEverywhere(seed: seed) } catch {
          print("found crash test\n\(error)")
          exit(1)
        }
      }
      exit(0)
    }
    while true { pause() }
  }

  /// Runs real servers and hosts; a violation begins with the name of its check.
  private static func runServers(_ mutant: Int, _ seeds: Range<UInt64>) -> Never {
    @Sendable func violation(in seed: UInt64, _ mutant: Int) async -> String? {
      Mutation.active = mutant
      alarm(600)
      let (run, steps) = (FaultRun(seed: seed), Guarded(""))
      do { try await run.run { line in steps.withLock { $0 += "\n  \(line)" } } } catch {
        return "\(error)\n  \(run)\(steps.withLock { $0 })"
      }
      return nil
    }
    Task.detached {
      for seed in seeds {
        print("seed \(seed)")
        fflush(nil)
        guard let found = await violation(in: seed, mutant) else { continue }
        if let unchanged = await violation(in: seed, 0) {
          print("guilty \(unchanged)")
          continue
        }
        print("found \(found.prefix { $0 != ":" })\n\(found)")
        exit(1)
      }
      exit(0)
    }
    while true { pause() }
  }

  static func violation(of scenario: Scenario, _ mutant: Int, _ seconds: Int) -> Violation? {
    Mutation.active = mutant
    // The signal ends the process: the run goes on without end.
    var limit = itimerval()
    limit.it_value.tv_sec = seconds
    setitimer(__itimer_which_t(ITIMER_PROF.rawValue), &limit, nil)
    return scenario.subject == .engines
      ? Simulation(scenario).run().violation : NodeSimulation(scenario).run().violation
  }
}
