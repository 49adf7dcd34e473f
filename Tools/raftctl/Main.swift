import RaftCommandLine
import RaftServing

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    // An interrupted download removes its unfinished file, and an interrupted replacement its copy.
    let interruption: ProgramRun.Interruption =
      switch invocation {
      case .backUp, .extractBackup, .replayArchive, .dashboard: .stopsInOrder
      case .replaceGroup: .stopsInOrder
      case .state(let subcommand) where subcommand.server != nil: .stopsInOrder
      default: .endsAtOnce
      }
    ProgramRun(Invocation.program).perform(interruption) { stop throws(Failure) in
      try await invocation.perform(until: stop)
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] { self.serverFormats }
}
