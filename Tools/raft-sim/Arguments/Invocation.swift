import RaftCommandLine
import RaftSimulator

/// What the command line asks for.
enum Invocation: Command, Equatable {
  case run(RunOptions)
  case replay(ReplayOptions)
  /// Show what nodes recorded.
  case replayRecordings(RecordingOptions)
  case shrink(Scenario)
  case soak(SoakOptions)
  /// Runs for another process of this program, which adds up what they met.
  case work(RunOptions)
  case transcripts(TranscriptSubcommand)
  case failover(FailoverSubcommand)
  case servers(ServersSubcommand)
  case explore(ExploreSubcommand)

  static let program = "raft-sim"
  static let help = Help.program
  static let subcommands: [Subcommand<Self>] = [
    .init("run", .run) { try .run(RunOptions($0)) },
    .init("replay", .replay) {
      try RecordingOptions.isMeant(by: $0)
        ? .replayRecordings(RecordingOptions($0)) : .replay(ReplayOptions($0))
    },
    .init("shrink", .shrink) { try .shrink(Scenario($0)) },
    .init("soak", .soak) { try .soak(SoakOptions($0)) },
    .init("servers", ServersSubcommand.help) { try .servers(ServersSubcommand($0)) },
    .init("explore", ExploreSubcommand.help) { try .explore(ExploreSubcommand($0)) },
    .init("failover", .failover) { try .failover(FailoverSubcommand($0)) },
    .init("transcript", .transcript) { .transcripts(TranscriptSubcommand($0)) },
    .init("work", .work) { try .work(RunOptions($0)) },
  ]

  /// Whether the command line alone shows that whole nodes will be simulated.
  var simulatesNodes: Bool {
    switch self {
    case .run(let options), .work(let options): options.scenario.subject == .nodes
    case .replay(let options): options.scenario.subject == .nodes
    case .shrink(let scenario): scenario.subject == .nodes
    case .soak: true
    case .replayRecordings, .transcripts, .failover, .explore, .servers: false
    }
  }
}

/// What `raft-sim run` is to do.
struct RunOptions: Equatable {
  var seeds: ClosedRange<UInt64> = 1...100
  /// What every run has in common; the seed is the first of the seeds.
  var scenario = Scenario(seed: 1)
  var jobs = 1
  var format = OutputFormat.text

  init() {}

  init(_ words: Arguments) throws(UsageError) {
    if let text = words.value("seeds") { self.seeds = try Self.seeds(text) }
    self.scenario = try Scenario(seed: self.seeds.lowerBound, words)
    self.jobs = try words.number("jobs", in: 1...256) ?? 1
    self.format = try words.choice("format") ?? .text
  }

  /// Reads `7`, or `1..2000`, both ends included.
  static func seeds(_ text: String) throws(UsageError) -> ClosedRange<UInt64> {
    let ends = text.split(separator: ".", omittingEmptySubsequences: true).map { UInt64($0) }
    let isRange = text.contains("..") && !text.contains("...")
    if isRange, ends.count == 2, let first = ends[0], let last = ends[1], first <= last {
      return first...last
    }
    if let seed = UInt64(text) { return seed...seed }
    throw UsageError("--seeds must be one seed or FIRST..LAST, as in 1..2000, not '\(text)'")
  }
}

/// What `raft-sim replay` is to show.
struct ReplayOptions: Equatable {
  var scenario: Scenario
  /// The steps to print; the run itself always begins at its beginning.
  var shown: ClosedRange<Int>
  var format = OutputFormat.text
  /// Where to write the run as a web page, if it is wanted.
  var page: String?
  /// Where to write the trace in the place of standard output.
  var trace: String?
  /// Where to write the run as actions of the specification, if that is wanted.
  var actions: String?

  init(_ words: Arguments) throws(UsageError) {
    self.page = words.value("html")
    self.trace = words.value("trace")
    self.format = try words.choice("format") ?? .text
    if self.page != nil, self.trace != nil {
      throw UsageError("--html and --trace are two replays: ask for one after the other")
    }
    self.scenario = try Scenario(words)
    self.actions = words.value("actions")
    if self.actions != nil {
      guard self.scenario.subject == .engines else {
        throw UsageError("--actions is for runs of engines, which the specification describes")
      }
      for name in ["html", "trace", "from", "to", "format"] where words.has(name) {
        throw UsageError("--actions writes the whole run in its own format: leave --\(name) out")
      }
    }
    if words.has("detail") { throw UsageError("--detail is for flight recordings, not for seeds") }
    let from = try words.number("from", in: 0...Int.max) ?? 0
    let to = try words.number("to", in: 0...Int.max) ?? Int.max
    guard from <= to else { throw UsageError("--from \(from) lies behind --to \(to)") }
    self.shown = from...to
  }
}

/// What `raft-sim soak` is to do.
struct SoakOptions: Equatable {
  var minutes = 60
  /// The first seed; `nil` for one that the clock gives.
  var first: UInt64?
  var steps: Int?
  var jobs = 1

  init(_ words: Arguments) throws(UsageError) {
    if let text = words.value("first") {
      guard let seed = UInt64(text), seed <= .max / 2 else {
        throw UsageError("--first must be a seed to go on from, not '\(text)'")
      }
      self.first = seed
    }
    self.minutes = try words.number("minutes", in: 1...1_000_000) ?? 60
    self.steps = try words.number("steps", in: 1...1_000_000_000)
    self.jobs = try words.number("jobs", in: 1...256) ?? 1
  }
}
