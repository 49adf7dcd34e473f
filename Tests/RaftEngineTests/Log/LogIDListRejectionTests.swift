import RaftEngine
import TestPace
import Testing

/// Invalid logs and operations on them are programming errors, which stop the process.
@Suite("Impossible logs")
struct LogIDListRejectionTests {
  @Test("Runs that leave a gap after the purged entries are rejected", .exitsProcess)
  func gap() async {
    await #expect(processExitsWith: .failure) {
      _ = LogIDList(
        purged: LogID(term: 1, node: 1, index: 3), last: LogID(term: 1, node: 1, index: 9),
        runs: [.init(leader: LeaderID(term: 1, node: 1), first: 5)])
    }
  }

  @Test("Runs of decreasing leaderships are rejected", .exitsProcess)
  func decreasing() async {
    await #expect(processExitsWith: .failure) {
      _ = LogIDList(
        last: LogID(term: 1, node: 1, index: 9),
        runs: [
          .init(leader: LeaderID(term: 2, node: 1), first: 0),
          .init(leader: LeaderID(term: 1, node: 1), first: 5),
        ])
    }
  }

  @Test("A last entry that no run contains is rejected", .exitsProcess)
  func lastOutside() async {
    await #expect(processExitsWith: .failure) {
      _ = LogIDList(last: LogID(term: 1, node: 1, index: 9))
    }
  }

  @Test("Entries that do not follow the last one cannot be appended", .exitsProcess)
  func appendedWithGap() async {
    await #expect(processExitsWith: .failure) {
      var log = LogIDList()
      log.append(LeaderID(term: 1, node: 1), from: 1, through: 1)
    }
  }

  @Test("Entries of an earlier leadership cannot be appended", .exitsProcess)
  func appendedByEarlierLeader() async {
    await #expect(processExitsWith: .failure) {
      var log = LogIDList(purged: LogID(term: 2, node: 1, index: 3))
      log.append(LeaderID(term: 1, node: 9), from: 4, through: 4)
    }
  }

  @Test("A log cannot be cut before its purged entry", .exitsProcess)
  func cutTooEarly() async {
    await #expect(processExitsWith: .failure) {
      var log = LogIDList(purged: LogID(term: 2, node: 1, index: 3))
      log.truncate(after: 2)
    }
  }

  @Test("A log that contradicts a position cannot be purged through it", .exitsProcess)
  func purgedByAnother() async {
    await #expect(processExitsWith: .failure) {
      var log = LogIDList()
      log.append(LeaderID(term: 1, node: 1), from: 0, through: 4)
      log.purge(through: LogID(term: 2, node: 1, index: 3))
    }
  }
}
