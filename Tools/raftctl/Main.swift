import RaftCommandLine
import RaftServing

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    // An interrupted backup removes its unfinished file.
    let interruption: ProgramRun.Interruption =
      if case .backUp = invocation { .stopsInOrder } else { .endsAtOnce }
    ProgramRun(Invocation.program).perform(interruption) { stop throws(Failure) in
      try await invocation.perform(until: stop)
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] { self.serverFormats }
}
