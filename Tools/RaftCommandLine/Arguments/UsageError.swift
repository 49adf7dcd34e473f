/// A command line that cannot be understood.
package struct UsageError: Error, Equatable {
  /// The problem, and what was expected.
  package let problem: String
  /// The subcommand whose help explains more; `nil` for the program's own help.
  package let subcommand: String?
  /// The exit status: ``ExitCode/usage``, or ``ExitCode/unusable`` for a value that cannot be used.
  package let code: ExitCode

  /// Creates an error for the words after a subcommand.
  package init(_ problem: String, subcommand: String? = nil, code: ExitCode = .usage) {
    self.problem = problem
    self.subcommand = subcommand
    self.code = code
  }

  /// The problem and the command for the help, for a program of this name.
  package func text(of program: String) -> String {
    guard self.code == .usage else { return self.problem }
    let topic = self.subcommand.map { " \($0)" } ?? ""
    return "\(self.problem)\nTry '\(program)\(topic) --help'."
  }
}

/// The name that was most likely meant; `nil` if none is similar.
package func likelyMeant(_ word: String, among names: [String]) -> String? {
  let candidates = names.map { (name: $0, distance: editDistance(word, $0)) }
  guard let best = candidates.min(by: { $0.distance < $1.distance }),
    best.distance <= max(1, (word.count + 1) / 3)
  else { return nil }
  return best.name
}

/// How many letters must be added, removed or replaced to turn one word into the other.
private func editDistance(_ left: String, _ right: String) -> Int {
  let right = Array(right)
  var row = Array(0...right.count)
  for (number, letter) in left.enumerated() {
    var diagonal = row[0]
    row[0] = number + 1
    for column in right.indices {
      let exchanged = diagonal + (letter == right[column] ? 0 : 1)
      diagonal = row[column + 1]
      row[column + 1] = min(exchanged, diagonal + 1, row[column] + 1)
    }
  }
  return row[right.count]
}
