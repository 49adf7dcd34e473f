import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftTesting
import TestPace
import Testing

@testable import RaftService

@Suite("Which backups are kept")
struct BackupRetentionTests {
  private static let hour: Int = 3600
  private static let day: Int = 86_400

  private static var week: BackupSchedule {
    var schedule = BackupSchedule(in: "backups", logEvery: .seconds(10))
    schedule.logRetention = .seconds(7 * Self.day)
    schedule.dailyRetention = .seconds(30 * Self.day)
    return schedule
  }

  /// Takes a backup at each of these times, and returns those that are left.
  private static func backUp(
    at times: [Int], by schedule: BackupSchedule, isUploaded: Bool = false,
    check: ([ScheduledBackup], BackupRetention) -> Void = { _, _ in }
  ) throws -> [ScheduledBackup] {
    var backups: [ScheduledBackup] = []
    for (number, time) in zip(1..., times) {
      backups.append(ScheduledBackup(number: number, time: time, node: 1))
      let retention = try #require(
        BackupRetention(schedule, backups: backups, uploaded: isUploaded ? backups.last : nil))
      backups.removeAll(where: retention.expired.contains)
      check(backups, retention)
    }
    return backups
  }

  @Test(
    "Any point of the last week has a backup and its log, and daily backups last longer",
    arguments: [false, true], [3600, 3607, 30_000])
  func durations(isUploaded: Bool, pause: Int) throws {
    var schedule: BackupSchedule = Self.week
    schedule.interval = .seconds(pause - pause % 100)
    let times: [Int] = Array(stride(from: 5000, to: 45 * Self.day, by: pause))
    let left = try Self.backUp(at: times, by: schedule, isUploaded: isUploaded) { backups, plan in
      let now: Int = backups[backups.count - 1].time
      let first: Int =
        backups.first { $0.number >= plan.firstWithLog || $0.time >= plan.logSince }?.time ?? .max
      #expect(first <= max(now - 7 * Self.day, 5000) && first > now - 9 * Self.day)
    }
    #expect((30...31).contains(Set(left.map { $0.time / Self.day }).count))
    #expect(left.count <= 24 + 30 && left.suffix(24).map(\.time) == times.suffix(24))
  }

  @Test("A clock that jumps a year ahead deletes no day of the week, until it has stayed there")
  func jump() throws {
    let times: [Int] = Array(stride(from: 0, to: 10 * Self.day, by: Self.hour))
    let later: [Int] = (0..<24).map { 400 * Self.day + $0 * Self.hour }
    let left: [ScheduledBackup] = try Self.backUp(at: times + later.dropLast(), by: Self.week)
    #expect(Set(left.map { $0.time / Self.day }) == Set(0..<10).union([400]))
    #expect(try Self.backUp(at: times + later, by: Self.week).count == 25)
  }

  @Test("One backup with a clock that is a year behind does not shorten the week")
  func slowClock() throws {
    var times: [Int] = Array(stride(from: 400 * Self.day, to: 412 * Self.day, by: Self.hour))
    times[9 * 24] = 35 * Self.day
    _ = try Self.backUp(at: times, by: Self.week) { backups, plan in
      #expect(plan.firstWithLog <= max(1, backups[backups.count - 1].number - 7 * 24))
    }
  }

  @Test("With an upload, the log of the period stays however many backups were taken in it")
  func logByTime() throws {
    let site = try ArchiveSite()
    let directory = BackupDirectory(
      of: ClusterID(high: 1, low: 2), at: 1, by: BackupSchedule(in: site.root))
    for number in 1...12 {
      let name = ArchiveName(number: number, time: number * Self.day, node: 1, kind: .log)
      try site.files.createDirectory(FilePath.parent(of: name.path(in: directory.logs)))
      try site.files.replaceFile(at: name.path(in: directory.logs), with: [])
    }
    let newest = ScheduledBackup(number: 5000, time: 12 * Self.day, node: 2)
    let plan = try #require(BackupRetention(Self.week, backups: [], uploaded: newest))
    try directory.removeLog(before: plan.firstWithLog, keepingSince: plan.logSince, site.files)
    #expect(try directory.logNumbers(site.files) == Array(4...12))
    let early = ScheduledBackup(number: 100, time: 400 * Self.day, node: 2)
    #expect(BackupRetention(Self.week, backups: [], uploaded: early)?.firstWithLog ?? .max < 1)
  }

  @Test("A retention of the log without its interval, or of no time, is rejected")
  func invalid() {
    var withoutLog: BackupSchedule = Self.week
    withoutLog.logInterval = nil
    var withoutTime: BackupSchedule = Self.week
    withoutTime.dailyRetention = .zero
    for schedule in [withoutLog, withoutTime] {
      #expect(throws: ClusterError.self) { try schedule.validate() }
    }
  }

  @Test(
    "The archive leaves the room for the next backup that deleting older ones would not free",
    arguments: [
      ([500], 564), ([20, 500], 544), ([20, 30, 500], 514), ([500, 500], 64), ([500, 500, 500], 0),
    ])
  func reserve(kibibytes: [Int], reserved: Int) async throws {
    let site = try ArchiveSite()
    let schedule: BackupSchedule = site.schedule(every: 600, keeping: 24)
    let directory = BackupDirectory(of: ClusterID(high: 1, low: 2), at: 1, by: schedule)
    try directory.prepare(withLogs: true, site.files)
    for (number, size) in zip(1..., kibibytes) {
      let backup = ScheduledBackup(number: number, time: number * 600, node: 1)
      try site.files.replaceFile(
        at: directory.path(of: backup), with: [UInt8](repeating: 0, count: size << 10))
    }
    let space = ArchiveSpace(
      BackupStorage(schedule, clock: SystemClock()),
      on: BackupVolume(directory: site.root, limit: .generous))
    let survey = try ArchiveSurvey(of: directory, known: [:], keepsBases: false, site.files)
    #expect(try await space.reserve(in: directory, after: survey) == reserved << 10)
  }

  @Test(
    "After a burst has filled the volume the present is restorable again, and something always is",
    arguments: [1, 24], [false, true])
  func fullVolume(keptCount: Int, isAtOnce: Bool) async throws {
    let site = try ArchiveSite()
    try await TestCluster.run(Entries(), servers: 1) { cluster in
      let server: RaftServer<Entries> = try cluster[1]
      let scheduler = try BackupScheduler(
        site.schedule(every: 600, keeping: keptCount), clock: cluster.clock,
        files: SmallVolume(root: site.root, capacity: 200 << 10))
      let tasks: [Task<Void, any Error>] = [
        cluster.task { await scheduler.run(on: server) },
        cluster.task { await scheduler.archiver?.run(on: server) },
      ]
      defer { for task in tasks { task.cancel() } }
      await cluster.clock.sleep(for: .seconds(keptCount == 1 ? 20 : 1300))
      // An entry takes far more room in the log than its number does in a backup.
      for second in 0..<30 {
        for _ in 0..<150 { try await server.write(1) }
        guard !isAtOnce else { continue }
        await cluster.clock.sleep(for: .seconds(1))
        if second % 5 == 0 { #expect(try await !site.archive().ranges.isEmpty) }
      }
      await cluster.clock.sleep(for: .seconds(150))
      try await server.write(2)
      let time: Timestamp = cluster.now
      await cluster.clock.sleep(for: .seconds(5))
      #expect(try await site.numbers(until: .time(time)).suffix(2) == [1, 2])
      #expect(scheduler.archiver?.summary(at: cluster.now)?.failure == nil)
      let directory: String = try await site.archive().directory
      #expect(try ScheduledBackup.all(in: directory, site.files).count >= min(keptCount, 3))
      #expect(cluster.count(ofMessage: "log is not archived") > 0)
    }
  }
}
