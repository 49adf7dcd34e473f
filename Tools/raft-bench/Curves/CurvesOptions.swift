import RaftCommandLine

/// What `raft-bench curves` measures.
struct CurvesOptions: Sendable {
  var curves = Curve.allCases
  /// How often each point is measured.
  var rounds = 5
  var format = OutputFormat.text
  /// Where the plots go.
  var plot: String?

  init(_ arguments: Arguments) throws(UsageError) {
    self.rounds = try arguments.magnitude("rounds", in: 1...1000) ?? self.rounds
    self.format = try arguments.choice("format") ?? .text
    if let curve: Curve = try arguments.choice("only") { self.curves = [curve] }
    self.plot = arguments.value("plot")
  }
}
