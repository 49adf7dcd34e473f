import RaftCommandLine
import RaftServing

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    requireLinux(for: Invocation.program, because: "its faults need LD_PRELOAD and /proc")
    if case .serve(let server) = invocation { server.run(as: Invocation.program) }
    if case .serveJournal(let server) = invocation { server.run() }
    ProgramRun(Invocation.program).perform(.stopsInOrder) { stop throws(Failure) in
      switch invocation {
      case .run(let options): try await RunSubcommand(options: options).run(until: stop)
      case .flips(let options): try await FlipsSubcommand(options: options).run(until: stop)
      case .orchestrate(let options):
        try await OrchestrateSubcommand(options: options).run(until: stop)
      case .serve, .serveJournal: Report()
      }
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] { self.serverFormats }
}
