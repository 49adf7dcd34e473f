import Raft
package import RaftCommandLine
package import RaftService

/// The options by which a server looks after its cluster.
package struct AutopilotOptions: Equatable, Sendable {
  /// Their help.
  package static let help: [Help.Option] = [
    .init("zone", "NAME", "The servers that fail together with this one, such as a rack."),
    .init("learner", nil, "Join by --peers as a permanent learner, which has no vote."),
    .init("preferred-leader", nil, "Let the leadership return to this server."),
    .init("preferred-zone", "NAME", "Let the leadership return to the servers of this zone."),
    .init(
      "dead-voter-timeout", "MS",
      "Remove a member that is silent for so long; it joins again by its peers if it returns. "
        + "Default: never."),
    .init("min-voters", "N", "How many voters are kept when one is dead; at least 3. Default: 3."),
    .init("promote-learners", nil, "Let a permanent learner replace a dead or unfit voter."),
    .init(
      "backup-dir", "DIR",
      "Let the leader write backups to this existing directory, which the servers may share. "
        + "Default: no scheduled backups."),
    .init("backup-interval", "SECONDS", "The time between scheduled backups. Default: 3600."),
    .init("backups-kept", "N", "How many scheduled backups DIR keeps. Default: 24."),
    .init(
      "backup-command", "COMMAND",
      "Upload each finished file with this command, such as 'rclone copyto %p backups:%f'. %p is "
        + "the file's path, and %f its name below DIR. Or %d is DIR, and the command reads many "
        + "names from its input. No shell runs it."),
    .init(
      "backup-log-interval", "TIME",
      "Also archive the log this often, such as 10s, to restore any point in time. It needs "
        + "--backup-command, or a DIR that all servers share. Default: never."),
    .init(
      "backup-log-retention", "TIME",
      "How long DIR keeps the log, such as 7d. Default: as long as the backups of --backups-kept."),
    .init(
      "backup-daily-retention", "TIME", "How long DIR keeps each day's first backup. Default: 7d."),
  ]

  private var zone: String?
  private var preferredZone: String?
  private var isLearner = false
  private var isPreferred = false
  private var deadVoters: DeadVoterPolicy?
  package private(set) var backups: BackupSchedule?

  /// Everything off.
  package init() {}

  package init(_ arguments: Arguments) throws(UsageError) {
    (self.zone, self.preferredZone) = (arguments.value("zone"), arguments.value("preferred-zone"))
    (self.isLearner, self.isPreferred) = (
      arguments.has("learner"), arguments.has("preferred-leader")
    )
    let minimum = try arguments.number("min-voters", in: 3...1000)
    if let timeout = try arguments.number("dead-voter-timeout", in: 1...1 << 40) {
      self.deadVoters = DeadVoterPolicy(
        after: .milliseconds(timeout), minimumVoters: minimum ?? 3,
        promotesLearners: arguments.has("promote-learners"))
    } else if minimum != nil || arguments.has("promote-learners") {
      throw arguments.error("--min-voters and --promote-learners need --dead-voter-timeout")
    }
    self.backups = try Self.schedule(arguments)
  }

  private static func schedule(_ arguments: Arguments) throws(UsageError) -> BackupSchedule? {
    guard let directory: String = arguments.value("backup-dir") else {
      let given: String? = Self.help.map(\.name).first {
        $0.hasPrefix("backup") && arguments.has($0)
      }
      if let given { throw arguments.error("--\(given) needs --backup-dir") }
      return nil
    }
    guard !directory.isEmpty else {
      throw arguments.error("--backup-dir is empty: give a directory")
    }
    var schedule: BackupSchedule = BackupSchedule(in: directory)
    if let seconds: Int = try arguments.number("backup-interval", in: 1...366 * 86400) {
      schedule.interval = .seconds(seconds)
    }
    if let count: Int = try arguments.number("backups-kept", in: 1...Int.max) {
      schedule.keptCount = count
    }
    schedule.logInterval = try arguments.time(
      "backup-log-interval", from: .milliseconds(100), "of at least 100ms, such as 10s")
    schedule.logRetention = try arguments.time(
      "backup-log-retention", from: .seconds(1), "of at least 1s, such as 7d")
    schedule.dailyRetention =
      try arguments.time(
        "backup-daily-retention", from: .seconds(1), "of at least 1s, such as 30d")
      ?? schedule.dailyRetention
    if let logInterval: Duration = schedule.logInterval, logInterval > schedule.interval {
      throw arguments.error("--backup-log-interval must not be longer than --backup-interval")
    }
    guard schedule.logRetention == nil || schedule.logInterval != nil else {
      throw arguments.error("--backup-log-retention needs --backup-log-interval")
    }
    do throws(ClusterError) {
      if let line: String = arguments.value("backup-command") {
        schedule.upload = try BackupUpload(commandLine: line)
      }
    } catch {
      throw arguments.error("--backup-command cannot be used: \(error.message)")
    }
    return schedule
  }

  package func apply(to options: inout ServerOptions) {
    (options.zone, options.preferredZone) = (self.zone, self.preferredZone)
    (options.joinsAsLearner, options.isPreferredLeader) = (self.isLearner, self.isPreferred)
    (options.deadVoters, options.backups) = (self.deadVoters, self.backups)
  }
}

extension Arguments {
  /// The option's value as a time with a unit; `nil` if it is not given.
  fileprivate func time(
    _ name: String, from least: Duration, _ rule: String
  ) throws(UsageError) -> Duration? {
    guard let text: String = self.value(name) else { return nil }
    guard let time: Duration = Duration(spelled: text), time >= least else {
      throw self.error("--\(name) must be a time \(rule), not '\(text.printable)'")
    }
    return time
  }
}
