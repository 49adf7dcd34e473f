import RaftCommandLine
import RaftServing

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    requireLinux(for: Invocation.program, because: "its faults need LD_PRELOAD and /proc")
    ProgramRun(Invocation.program).perform(.stopsInOrder) { stop throws(Failure) in
      switch invocation {
      case .run(let options): try await RunVerb(options: options).play(until: stop)
      case .flips(let options): try await FlipsVerb(options: options).play(until: stop)
      }
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] { self.serverFormats }
}
