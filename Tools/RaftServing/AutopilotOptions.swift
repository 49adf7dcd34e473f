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
    let seconds = try arguments.number("backup-interval", in: 1...366 * 86400)
    let count = try arguments.number("backups-kept", in: 1...Int.max)
    if let directory = arguments.value("backup-dir") {
      guard !directory.isEmpty else {
        throw arguments.error("--backup-dir is empty: give a directory")
      }
      self.backups = BackupSchedule(in: directory)
      if let seconds { self.backups?.interval = .seconds(seconds) }
      if let count { self.backups?.keptCount = count }
    } else if seconds != nil || count != nil {
      throw arguments.error("--backup-interval and --backups-kept need --backup-dir")
    }
  }

  package func apply(to options: inout ServerOptions) {
    (options.zone, options.preferredZone) = (self.zone, self.preferredZone)
    (options.joinsAsLearner, options.isPreferredLeader) = (self.isLearner, self.isPreferred)
    (options.deadVoters, options.backups) = (self.deadVoters, self.backups)
  }
}
