import Raft
import RaftCommandLine
import RaftPlatform
import RaftSimulator

@main
enum Main {
  /// Not asynchronous: the executor of simulated nodes must be there before any task is.
  static func main() {
    SimulatedExecutor.install()
    switch Invocation.parseOrExit() {
    case .run(let options): exit(RunVerb(options).run())
    case .work(let options): WorkVerb(options).run()
    case .replay(let options): exit(ReplayVerb(options).run())
    case .shrink(let scenario): exit(ShrinkVerb(scenario).run())
    case .replayRecordings(let options): exit(RecordingVerb(options).run())
    case .soak(let options): exit(SoakVerb(options).run())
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
