/// Decides which backups in a directory have expired, and which part of the archived log is still
/// needed.
///
/// The newest backups are kept by count, so a wrong clock cannot expire them. Retention periods
/// only ever keep more: the first backup of each day, and the log from the last such backup before
/// the period. A restore to any point in the period thus finds a backup before it, and replays
/// about a day of log at most.
struct BackupRetention {
  private static let secondsPerDay: Int = 86_400

  /// The complete backups to delete.
  let expired: [ScheduledBackup]
  /// The number of the oldest backup whose log is kept.
  let firstWithLog: Int
  /// The time, in seconds since 1970, from which log files are kept regardless of their number.
  ///
  /// With an upload, the backup that precedes them may be on another server.
  let logSince: Int

  /// Applies the retention settings of a schedule, or returns `nil` if there is no backup yet.
  ///
  /// - Parameters:
  ///   - backups: The complete backups in the directory, oldest first.
  ///   - uploaded: The cluster's newest uploaded backup, if the schedule has an upload. The
  ///     directory may then have only some of the backups, so recency is judged by their numbers.
  init?(_ schedule: BackupSchedule, backups: [ScheduledBackup], uploaded: ScheduledBackup?) {
    let recent: [ScheduledBackup] =
      uploaded.map { newest in backups.filter { newest.number - $0.number < schedule.keptCount } }
      ?? backups.suffix(schedule.keptCount)
    guard let newest = uploaded ?? recent.last else { return nil }
    let interval = Int(schedule.interval.components.seconds)
    // Believe a forward jump of the clock only once all recent backups show it.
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
        // A slow clock may have dated a recent backup before the period. Stop at the first backup
        // within the period, so that such a one does not expire those before it.
        let base: ScheduledBackup? = (dailies + recent).sorted().filter { $0.time <= newest.time }
          .prefix { $0.time <= now - seconds }.last
        firstWithLog = min(firstWithLog, base?.number ?? 0)
      } else {
        // Delete only what is old both by number and by time, so that neither a wrong clock nor
        // backups at a different interval can shorten the period.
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
