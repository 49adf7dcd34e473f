import RaftCommandLine

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    requireLinux(for: Invocation.program, because: "it measures processes through /proc")
    switch invocation {
    case .serve(let server):
      server.run()
    case .run(let options):
      ProgramRun(Invocation.program).perform(.stopsInOrder) { stop throws(Failure) in
        try await RunSubcommand(options: options).run(until: stop)
      }
    }
  }
}
