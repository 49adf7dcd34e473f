import RaftCommandLine
import RaftServing

/// What the command line asks for.
enum Invocation: Command {
  case run(RunOptions)
  case flips(FlipsOptions)
  case orchestrate(OrchestrateOptions)
  case serve(GroupServer)
  case serveJournal(JournalServer)

  static let program = "raft-chaos"
  static let help = Help.program
  static let subcommands: [Subcommand<Self>] = [
    .init("run", .run) { try .run(RunOptions($0)) },
    .init("flips", .flips) { try .flips(FlipsOptions($0)) },
    .init("orchestrate", .orchestrate) { try .orchestrate(OrchestrateOptions($0)) },
    .init("serve", GroupServer.help(of: "raft-chaos")) { try .serve(GroupServer($0)) },
    .init("serve-journal", .serveJournal) { try .serveJournal(JournalServer($0)) },
  ]
}

/// The options of `raft-chaos run`.
struct RunOptions: Equatable, Sendable {
  var rounds = 5
  var duration: Duration = .seconds(12)
  /// Certificates exist only with `--tls`.
  var kinds = Set(FaultKind.allCases).subtracting(
    [.certificatesReplaced] + FaultKind.selfHealing + FaultKind.placement)
  var shared = ChaosOptions()

  init() {}

  init(_ arguments: Arguments) throws(UsageError) {
    self.shared = try ChaosOptions(arguments)
    self.rounds = try arguments.number("rounds", in: 1...100_000) ?? 5
    self.duration = .seconds(try arguments.number("seconds", in: 1...3600) ?? 12)
    if self.shared.isEncrypted { self.kinds.insert(.certificatesReplaced) }
    if self.shared.isSelfHealing {
      self.kinds = self.kinds.union(FaultKind.selfHealing).subtracting(FaultKind.operated)
    }
    if let groups = try arguments.number("groups", in: 1...100_000) {
      guard !self.shared.isEncrypted, self.shared.server == nil else {
        throw arguments.error("--groups takes neither --tls nor --server")
      }
      (self.shared.groups, self.shared.isSelfHealing) = (groups, true)
      self.kinds = self.kinds.filter { $0.family != "membership" && $0 != .bytesFlipped }
        .union(FaultKind.placement + [.diskEmptied])
    }
    if arguments.has("application") {
      let others = ["groups", "tls", "server", "stale-reads", "forgotten-sessions"]
      if let other = others.first(where: arguments.has) {
        throw arguments.error("--application takes no --\(other)")
      }
      (self.shared.isApplication, self.shared.isSelfHealing) = (true, true)
      self.kinds = self.kinds.filter { $0.family != "membership" && $0 != .bytesFlipped }
        .union(FaultKind.selfHealing)
    }
    guard let words = arguments.value("only")?.split(separator: ",") else { return }
    let families = Set(FaultKind.allCases.map(\.family))
    let names = families.union(FaultKind.allCases.map { "\($0)" })
    for word in words where !names.contains(String(word)) {
      throw arguments.error(
        "--only '\(word)': there are \(families.sorted().joined(separator: ", ")), and faults by "
          + "their names in the report for programs")
    }
    self.kinds = self.kinds.filter { kind in
      words.contains { $0 == kind.family || $0 == "\(kind)" }
    }
    guard !self.kinds.isEmpty else {
      if self.shared.isApplication, !words.isEmpty {
        throw arguments.error("these faults occur only without --application")
      }
      throw arguments.error(
        words.isEmpty
          ? "--only names no family of faults"
          : words.contains { $0.hasPrefix("certificates") }
            ? "--only certificates needs --tls"
            : self.shared.groups != nil
              || FaultKind.placement.contains(where: { words.contains("\($0)"[...]) })
              ? "these faults occur only \(self.shared.groups != nil ? "without" : "with") --groups"
              : "these faults occur only \(self.shared.isSelfHealing ? "without" : "with") --self-healing"
      )
    }
  }
}

/// The options of `raft-chaos flips`.
struct FlipsOptions: Equatable, Sendable {
  var count = 60
  /// How many servers of each trial get a `DiskFault`; `nil` for flips of bits.
  var faultyCount: Int?
  var shared = ChaosOptions()

  init(_ arguments: Arguments) throws(UsageError) {
    self.shared = try ChaosOptions(arguments)
    self.count = try arguments.number("count", in: 1...100_000) ?? 60
    self.faultyCount = try arguments.number("blocks", in: 1...3)
    self.shared.groups = try arguments.number("groups", in: 1...60)
    self.shared.isApplication = arguments.has("application")
    guard self.faultyCount != nil || self.shared.runsKV else {
      throw arguments.error("--groups and --application need --blocks")
    }
    guard self.faultyCount != nil else { return }
    self.shared.isSelfHealing = true
    let chosen = ["groups", "application", "tls", "server"].filter(arguments.has)
    guard self.shared.runsKV || chosen.count == 1 else {
      throw arguments.error("--\(chosen[0]) takes no --\(chosen[1])")
    }
  }
}
