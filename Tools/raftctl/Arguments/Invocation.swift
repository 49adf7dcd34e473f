import Raft
import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

/// A parsed command line.
enum Invocation: Command, Equatable {
  case inspectLog(DirectoryOptions)
  case verifyLog(DirectoryOptions)
  case dumpLog(DumpOptions)
  case inspectSnapshots(DirectoryOptions, content: ContentCheck)
  case makeCertificates(CertificatesSubcommand)
  case status(OperatorOptions)
  case top(TopSubcommand)
  case groups(GroupsSubcommand)
  case state(StateSubcommand)
  case application(ApplicationSubcommand)
  case queryAllGroups(AllGroupsQuery)
  case timers(TimersSubcommand)
  case effects(EffectsSubcommand)
  case pause(PauseSubcommand)
  case changeGivenUp(GivenUpSubcommand)
  case repairMigrations(MigrationRepairSubcommand)
  case transfer(to: NodeID?, OperatorOptions)
  case remove(NodeID, OperatorOptions)
  case changeRole(NodeID, toVoter: Bool, OperatorOptions)
  case drain(NodeID, isDraining: Bool, OperatorOptions)
  case removeGroup(String, OperatorOptions)
  case completion(Shell)
  case rebalance(atOnce: Int?, perSecond: Int?, OperatorOptions)
  case dashboard(DashboardSubcommand)
  case skip(String, group: String?, OperatorOptions)
  case canStop(NodeID, OperatorOptions)
  case recover(RecoverSubcommand)
  case recoverDirectory(DirectoryRecovery)
  case backUp(BackupSubcommand, OperatorOptions)
  case restoreBackup(RestoreSubcommand)
  case replaceGroup(RestoreSubcommand)
  case verifyBackup(BackupSubcommand)
  case extractBackup(BackupSubcommand, to: String)
  case replayArchive(ArchiveSubcommand)
  case listWrites(WritesSubcommand)

  static let program = "raftctl"
  static let help = Help.program
  static let addressOperands = ["ADDR", "ADDRS", "[ADDR]", "SOURCE"]
  static let subcommands: [Subcommand<Self>] = [
    .init("status", .status) { try .status(OperatorOptions($0, takesList: true)) },
    .init("top", .top) { try .top(TopSubcommand($0)) },
    .init("dashboard", .dashboard) { try .dashboard(DashboardSubcommand($0)) },
    .init("groups remove", .removeGroup) { arguments throws(UsageError) in
      guard arguments.has("delete-data") else {
        throw arguments.error("this deletes all data of the group: confirm it with --delete-data")
      }
      return try .removeGroup(arguments.operands[0], OperatorOptions(arguments))
    },
    .init("groups", .groups) { try .groups(GroupsSubcommand($0)) },
    .init("state", .state) { try .state(StateSubcommand($0)) },
    .init("timers cancel", .cancelTimer) { try .application(.init(.cancelTimer, $0)) },
    .init("timers", .timers) { try .timers(TimersSubcommand($0)) },
    .init("effects retry", .retryEffect) {
      try GivenUpSubcommand(.retry, $0).map(Self.changeGivenUp)
        ?? .application(.init(.retryEffect, $0))
    },
    .init("effects remove", .removeEffect) {
      try GivenUpSubcommand(.removal, $0).map(Self.changeGivenUp)
        ?? .application(.init(.removeEffect, $0))
    },
    .init("effects pause", .pauseEffects) { try .pause(PauseSubcommand(isPausing: true, $0)) },
    .init("effects resume", .resumeEffects) { try .pause(PauseSubcommand(isPausing: false, $0)) },
    .init("effects", .effects) { try .effects(EffectsSubcommand($0)) },
    .init("query", .query) {
      try AllGroupsQuery($0).map(Self.queryAllGroups) ?? .application(.init(.query, $0))
    },
    .init("migrate repair", .repairMigrations) {
      try .repairMigrations(MigrationRepairSubcommand($0))
    },
    .init("migrate", .migrate) { try .application(.init(.migrate, $0)) },
    .init("transfer", .transfer) {
      try .transfer(to: $0.number("to", in: 0...UInt64.max).map { NodeID($0) }, OperatorOptions($0))
    },
    .init("remove", .remove) {
      try .remove(Self.id($0), OperatorOptions($0))
    },
    .init("promote", .promote) { try .changeRole(Self.id($0), toVoter: true, OperatorOptions($0)) },
    .init("demote", .demote) { try .changeRole(Self.id($0), toVoter: false, OperatorOptions($0)) },
    .init("drain", .drain) { try .drain(Self.id($0), isDraining: true, OperatorOptions($0)) },
    .init("resume", .resume) { try .drain(Self.id($0), isDraining: false, OperatorOptions($0)) },
    .init("rebalance", .rebalance) {
      try .rebalance(
        atOnce: $0.number("at-once", in: 1...1000),
        perSecond: $0.number("per-second", in: 1...10_000),
        OperatorOptions($0))
    },
    .init("skip", .skip) {
      try .skip($0.operands[0], group: $0.value("group"), OperatorOptions($0))
    },
    .init("can-stop", .canStop) { try .canStop(Self.id($0), OperatorOptions($0)) },
    .init("recover", .recover) { arguments throws(UsageError) in
      guard arguments.operands.isEmpty else { return try .recover(RecoverSubcommand(arguments)) }
      guard arguments.has("data") else { throw arguments.error("GROUP or --data is missing") }
      guard !arguments.has("lost") else { throw arguments.error("--lost is only for a group") }
      let isJSON = try arguments.choice("format", of: DirectoryOptions.Format.self) == .json
      return try .recoverDirectory(
        DirectoryRecovery(arguments, of: Self.program, format: isJSON ? .json : .text))
    },
    .init("backup verify", .verifyBackup) { try .verifyBackup(BackupSubcommand($0)) },
    .init("backup extract", .extractBackup) {
      try .extractBackup(BackupSubcommand($0), to: $0.outputPath())
    },
    .init("backup replay", .replayArchive) { try .replayArchive(ArchiveSubcommand($0)) },
    .init("backup writes", .listWrites) { try .listWrites(WritesSubcommand($0)) },
    .init("backup restore", .restoreBackup) { arguments throws(UsageError) in
      let subcommand = try RestoreSubcommand(arguments)
      return arguments.has("replace") ? .replaceGroup(subcommand) : .restoreBackup(subcommand)
    },
    .init("backup", .backUp) { try .backUp(BackupSubcommand($0), OperatorOptions($0)) },
    .init("log inspect", .inspectLog) { try .inspectLog(DirectoryOptions($0)) },
    .init("log verify", .verifyLog) { try .verifyLog(DirectoryOptions($0)) },
    .init("log dump", .dumpLog) {
      try .dumpLog(DumpOptions($0, DirectoryOptions($0, takesGroup: true)))
    },
    .init("snapshot inspect", .inspectSnapshots) {
      try .inspectSnapshots(
        DirectoryOptions($0, takesGroup: true), content: $0.has("content") ? .checked : .unread)
    },
    .init("certificates make", .makeCertificates) {
      try .makeCertificates(CertificatesSubcommand($0))
    },
    .init("completion", .completion) { arguments throws(UsageError) in
      guard let shell = Shell(rawValue: arguments.operands[0].lowercased()) else {
        throw arguments.error("SHELL must be bash or zsh, not '\(arguments.operands[0])'")
      }
      return .completion(shell)
    },
  ]

  private static func id(_ arguments: Arguments) throws(UsageError) -> NodeID {
    guard let id = UInt64(arguments.operands[0]) else {
      throw arguments.error("ID: '\(arguments.operands[0])' is not a node ID")
    }
    return NodeID(id)
  }

  /// Runs the subcommand; a backup ends early when `stop` is kept.
  func perform(until stop: Promise<ExitCode> = Promise()) async throws(Failure) -> Report {
    switch self {
    case .inspectLog(let options) where options.isShared,
      .verifyLog(let options) where options.isShared:
      try await options.listGroups()
    case .inspectLog(let options): try LogSubcommand(options: options).inspect()
    case .verifyLog(let options): try LogSubcommand(options: options).verify()
    case .dumpLog(let options):
      try await options.directory.withSingleLog { (directory) throws(Failure) in
        var options = options
        options.directory = directory
        return try DumpSubcommand(options: options).dump()
      }
    case .inspectSnapshots(let options, let content):
      try await options.withSingleLog { (options) throws(Failure) in
        try SnapshotSubcommand(options: options).inspect(content)
      }
    case .makeCertificates(let subcommand): try subcommand.make()
    case .status(let options): try await StatusSubcommand(options: options).status()
    case .top(let subcommand): try await subcommand.show()
    case .groups(let subcommand): try await subcommand.show()
    case .state(let subcommand): try await subcommand.show(until: stop)
    case .application(let subcommand): try await subcommand.perform()
    case .queryAllGroups(let subcommand): try await subcommand.perform()
    case .timers(let subcommand): try await subcommand.list()
    case .effects(let subcommand): try await subcommand.list()
    case .pause(let subcommand): try await subcommand.perform()
    case .changeGivenUp(let subcommand): try await subcommand.perform()
    case .repairMigrations(let subcommand): try await subcommand.perform()
    case .transfer(let id, let options):
      try await MemberSubcommands(options: options).transfer(to: id)
    case .remove(let id, let options): try await MemberSubcommands(options: options).remove(id)
    case .changeRole(let id, let toVoter, let options):
      try await MemberSubcommands(options: options).changeRole(of: id, toVoter: toVoter)
    case .drain(let id, let isDraining, let options):
      try await MemberSubcommands(options: options).setDraining(isDraining, of: id)
    case .removeGroup(let name, let options):
      try await MemberSubcommands(options: options).removeGroup(name)
    case .completion(let shell): Report(output: Self.completion(for: shell))
    case .rebalance(let atOnce, let perSecond, let options):
      try await MemberSubcommands(options: options).rebalance(atOnce, perSecond, until: stop)
    case .dashboard(let subcommand): try await subcommand.run(until: stop)
    case .skip(let item, let group, let options):
      try await MemberSubcommands(options: options).skip(item, in: group)
    case .canStop(let id, let options): try await MemberSubcommands(options: options).canStop(id)
    case .recover(let subcommand): try await subcommand.perform()
    case .recoverDirectory(let recovery): try await recovery.perform()
    case .backUp(let subcommand, let options): try await subcommand.take(options, until: stop)
    case .restoreBackup(let subcommand): try await subcommand.restore()
    case .replaceGroup(let subcommand): try await subcommand.replace(until: stop)
    case .verifyBackup(let subcommand): try await subcommand.verify()
    case .extractBackup(let subcommand, let output):
      try await subcommand.extract(to: output, until: stop)
    case .replayArchive(let subcommand): try await subcommand.replay(until: stop)
    case .listWrites(let subcommand): try await subcommand.list()
    }
  }
}

extension Arguments {
  /// The operand OUTPUT.
  func outputPath() throws(UsageError) -> String {
    guard self.operands[1] != "-" else { throw self.error("OUTPUT must be a path, not a pipe") }
    return self.operands[1]
  }
}

/// Whether the content of snapshots is read and checked.
enum ContentCheck: Equatable, Sendable {
  case unread
  case checked
}

/// The directory to read, and the form of the output.
struct DirectoryOptions: Equatable, Sendable {
  /// The form of the output.
  enum Format: String, CaseIterable, Sendable {
    case table
    case json
  }

  let directory: String
  let format: Format
  /// The group whose replica in a shared log is meant.
  var group: String?

  init(_ arguments: Arguments, takesGroup: Bool = false) throws(UsageError) {
    self.group = takesGroup ? arguments.value("group") : nil
    self.directory = arguments.operands[0]
    self.format = try arguments.choice("format") ?? .table
  }
}

/// The range of entries to print, and the limits.
struct DumpOptions: Equatable, Sendable {
  var directory: DirectoryOptions
  /// The first entry; `nil` for the first one in the log.
  let from: LogIndex?
  /// The last entry; `nil` for the last one in the log.
  let through: LogIndex?
  /// The greatest number of entries.
  let limit: Int
  /// The greatest number of bytes shown of each payload.
  let byteLimit: Int

  init(_ arguments: Arguments, _ directory: DirectoryOptions) throws(UsageError) {
    self.directory = directory
    let indexes = UInt64(0)...UInt64.max
    self.from = try arguments.number("from", in: indexes).map { LogIndex($0) }
    self.through = try arguments.number("through", in: indexes).map { LogIndex($0) }
    if let from = self.from, let through = self.through, from > through {
      throw arguments.error("--from \(from) is after --through \(through)")
    }
    let isTable = directory.format == .table
    self.limit = try arguments.magnitude("limit", in: 1...Int.max) ?? (isTable ? 1000 : .max)
    self.byteLimit = try arguments.magnitude("bytes", in: 0...Int.max) ?? (isTable ? 48 : .max)
  }
}

extension DirectoryOptions {
  init(directory: String, format: Format = .table) {
    self.directory = directory
    self.format = format
  }
}
