/// Decides which backups of a directory have expired, and from where on the archived log is needed.
///
/// The newest backups are kept by their count, whatever the clocks say. Durations only ever keep more: the first
/// backup of each day, and the log from the last such backup before the period. So a restore of any point in the
/// period finds a backup before it, and at most a day of log.
struct BackupRetention {
  private static let secondsPerDay: Int = 86_400

  /// The complete backups to delete.
  let expired: [ScheduledBackup]
  /// The number of the oldest backup whose log is kept.
  let firstWithLog: Int
  /// Files of the log from this time on are kept too, since the backup before them may be on another server.
  let logSince: Int

  /// Applies the settings of a schedule; `nil` without any backup.
  ///
  /// - Parameters:
  ///   - backups: The complete backups in the directory, oldest first.
  ///   - uploaded: With an upload, the cluster's newest uploaded backup. The directory may then have only some of
  ///     the backups, or none, so their numbers are counted instead.
  init?(_ schedule: BackupSchedule, backups: [ScheduledBackup], uploaded: ScheduledBackup?) {
    let recent: [ScheduledBackup] =
      uploaded.map { newest in backups.filter { newest.number - $0.number < schedule.keptCount } }
      ?? backups.suffix(schedule.keptCount)
    guard let newest = uploaded ?? recent.last else { return nil }
    let interval = Int(schedule.interval.components.seconds)
    // A clock that has jumped ahead is believed only when all recent backups show that.
    let now: Int = recent.enumerated().reduce(newest.time) { now, backup in
      min(now, backup.element.time + (recent.count - 1 - backup.offset) * interval)
    }
    var days: Set<Int> = []
    let dailies: [ScheduledBackup] = backups.filter {
      days.insert($0.time / Self.secondsPerDay).inserted
    }
    var firstWithLog: Int =
      uploaded.map { $0.number - schedule.keptCount + 1 } ?? recent.first?.number ?? 0
    var logSince: Int = .max
    if let seconds = schedule.logRetention.map({ Int($0.components.seconds) }) {
      if uploaded == nil {
        // A backup that a slow clock has dated before the period does not make those before it unnecessary.
        let base: ScheduledBackup? = (dailies + recent).sorted().filter { $0.time <= newest.time }
          .prefix { $0.time <= now - seconds }.last
        firstWithLog = min(firstWithLog, base?.number ?? 0)
      } else {
        // Neither a wrong clock nor backups at other intervals may shorten the period, so both must agree.
        let span: Int = seconds + Self.secondsPerDay + interval
        firstWithLog = min(firstWithLog, newest.number - span / interval)
        logSince = now - span
      }
    }
    let dailySince: Int = schedule.dailyRetention.map { now - Int($0.components.seconds) } ?? .max
    let keptDailies: [ScheduledBackup] = dailies.filter { [firstWithLog, logSince] backup in
      backup.number >= firstWithLog || backup.time >= logSince || backup.time > dailySince
    }
    let kept = Set(recent + keptDailies)
    self.expired = backups.filter { !kept.contains($0) }
    self.firstWithLog = firstWithLog
    self.logSince = logSince
  }
}
