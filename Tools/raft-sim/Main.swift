import Raft
import RaftCommandLine
import RaftPlatform
import RaftSimulator

@main
enum Main {
  /// Not asynchronous: the executor of simulated nodes must be there before any task is.
  static func main() {
    if isLinux { SimulatedExecutor.install() }
    let invocation = Invocation.parseOrExit()
    if invocation.simulatesNodes { requireSimulatedNodes() }
    switch invocation {
    case .run(let options): exit(RunVerb(options: options).run())
    case .work(let options): WorkVerb(options: options).run()
    case .replay(let options): exit(ReplayVerb(options: options).run())
    case .shrink(let scenario): exit(ShrinkVerb(scenario: scenario).run())
    case .replayRecordings(let options): exit(RecordingVerb(options: options).run())
    case .soak(let options): exit(SoakVerb(options: options).run())
    case .failover(let verb): exit(verb.run())
    case .transcripts(let verb): exit(verb.run())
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
