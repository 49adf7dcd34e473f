import RaftCommandLine

@main
enum Main {
  static func main() {
    let invocation = Invocation.parseOrExit()
    ProgramRun(Invocation.program).perform(.endsAtOnce) { _ throws(Failure) in
      try invocation.perform()
    }
  }
}
