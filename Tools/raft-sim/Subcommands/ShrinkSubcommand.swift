import RaftCommandLine
import RaftSimulator

/// Looks for a smaller run that breaks the same property.
struct ShrinkSubcommand {
  let scenario: Scenario

  func run() -> Int32 {
    guard let violation = self.scenario.run().violation else {
      Output.writeError("seed \(self.scenario.seed) breaks nothing: there is nothing to shrink\n")
      return 0
    }
    let smallest = Shrinking(violation).smallest { attempt in
      Output.writeError("\(attempt.scenario.arguments): step \(attempt.step)\n")
    }
    Output.write("\(smallest)\n")
    return 1
  }
}
