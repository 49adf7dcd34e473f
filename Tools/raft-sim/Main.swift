import Raft
import RaftCommandLine
import RaftPlatform
import RaftSimulator

@main
enum Main {
  /// Not asynchronous: the executor of simulated nodes must be there before any task is.
  static func main() {
    let invocation = Invocation.parseOrExit()
    // Real servers have threads, and the executor of their cluster.
    if case .servers = invocation {} else if isLinux { SimulatedExecutor.install() }
    if invocation.simulatesNodes { requireSimulatedNodes() }
    switch invocation {
    case .run(let options): exit(RunSubcommand(options: options).run())
    case .work(let options): WorkSubcommand(options: options).run()
    case .replay(let options): exit(ReplaySubcommand(options: options).run())
    case .shrink(let scenario): exit(ShrinkSubcommand(scenario: scenario).run())
    case .replayRecordings(let options): exit(RecordingSubcommand(options: options).run())
    case .soak(let options): exit(SoakSubcommand(options: options).run())
    case .failover(let subcommand): exit(subcommand.run())
    case .servers(let subcommand): subcommand.run()
    case .explore(let subcommand): exit(subcommand.run())
    case .transcripts(let subcommand): exit(subcommand.run())
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] {
    [
      ("protocol", Int(Contact.currentProtocolVersion)),
      ("flight recording", Int(FlightLayout.version)),
    ]
  }
}

/// Ends the process with a message where only engines can be simulated.
func requireSimulatedNodes() {
  requireLinux(for: "raft-sim with whole nodes", because: "it replaces the default executor")
}
