import RaftCommandLine
import RaftServing

/// What `raft-bench scale` measures.
struct ScaleOptions: Sendable {
  /// By how much the larger size of each case exceeds the smaller one.
  static let factor = 10

  /// Each subject and store at the smaller size.
  let cases: [ScaleCase]
  /// How many calls one round makes.
  let callCount: Int
  let rounds: Int
  /// For how long a cluster is left idle.
  let idleSeconds: Int
  /// The interval of each tenant's timer.
  let timerSeconds: Int
  let directory: String
  let format: OutputFormat
  let ports: ServerPorts

  init(_ arguments: Arguments) throws {
    let subjects: [ScaleCase.Subject] = try Self.choices("only", in: arguments)
    let stores: [ScaleCase.Store] = try Self.choices("stores", in: arguments)
    let divisor = try arguments.magnitude("divide-by", in: 1...100_000) ?? 1
    let cases = subjects.flatMap { subject in
      stores.map {
        ScaleCase(subject: subject, store: $0, size: max(subject.usualSize / divisor, 1))
      }
    }
    self.cases = cases.filter(\.isPossible)
    guard !self.cases.isEmpty else { throw arguments.error("migrations need the store sqlite") }
    self.callCount = try arguments.magnitude("calls", in: 1...1_000_000) ?? 5000
    self.rounds = try arguments.number("rounds", in: 1...100) ?? 3
    self.idleSeconds = try arguments.number("seconds", in: 1...3600) ?? 3
    self.timerSeconds = try arguments.number("interval", in: 1...200) ?? 30
    self.directory = arguments.value("directory") ?? "."
    self.format = try arguments.choice("format") ?? .text
    self.ports = try ServerPorts(arguments)
  }

  /// The values that an option lists, or all values without it.
  private static func choices<Choice: RawRepresentable<String> & CaseIterable>(
    _ name: String, in arguments: Arguments
  ) throws -> [Choice] {
    guard let list = arguments.value(name) else { return Array(Choice.allCases) }
    return try list.split(separator: ",", omittingEmptySubsequences: false).map {
      try arguments.choice(String($0), for: name)
    }
  }
}
