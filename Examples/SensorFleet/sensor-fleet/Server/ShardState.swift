import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// The outcome of a request to store readings.
enum IngestOutcome: Equatable, Sendable {
  /// All replicas in sync have the readings on their disks.
  case acknowledged(Epoch)
  /// This server does not own the shard; nothing was stored.
  case notOwner
  /// The disk of this server has no room; nothing was stored.
  case full
  /// The server lost the shard meanwhile: the readings may or may not be stored.
  case unknown
}

/// The state of a shard on a server that has a replica of it, or may get one.
struct ShardState {
  /// A request whose readings wait for the replicas in sync.
  struct Waiter {
    let sequence: UInt64
    let count: Int
    let since: Duration
    let outcome: Promise<IngestOutcome>
  }

  /// The latest known epoch, from the log or from a primary.
  var known = Epoch.zero
  /// The last record of the log.
  var last: UInt64 = 0
  /// This server's tenure as the primary; `nil` if it is not.
  var tenure: PrimaryEpochState?
  /// The requests that came more than once in the tenure.
  var repeated = RepeatedRequests()
  /// The waiting requests, in the order of their records.
  var waiters: [Waiter] = []
  /// The record after which each receiver gets the next ones.
  var next: [ServerID: UInt64] = [:]
  /// Since when each receiver has lacked records without progress.
  var behindSince: [ServerID: Duration] = [:]

  /// How far each receiver was notified that records are acknowledged, and when.
  var reported: [ServerID: (through: UInt64, at: Duration)] = [:]

  /// Whether a receiver should be notified of what is acknowledged, although it has all records.
  ///
  /// It merges only such records. While records follow each other, they bring the news.
  func hasNews(for peer: ServerID, at now: Duration) -> Bool {
    guard let acknowledged = self.tenure?.acknowledged, let reported = self.reported[peer] else {
      return self.tenure != nil
    }
    return reported.through < acknowledged && now - reported.at > .seconds(1)
  }

  /// Whether the owner may store the readings of an attempt; see ``IngestAttempt``.
  mutating func admits(_ attempt: IngestAttempt, at now: Duration) -> Bool {
    self.tenure?.tenure == attempt.tenure && self.repeated.take(attempt, at: now)
  }

  /// Ends the tenure; the caller must respond to the returned requests.
  mutating func endTenure() -> [Waiter] {
    self.tenure = nil
    self.next = [:]
    self.reported = [:]
    self.behindSince = [:]
    defer { self.waiters = [] }
    return self.waiters
  }

  /// Begins a tenure with its first record.
  mutating func begin(_ tenure: PrimaryEpochState) {
    self.tenure = tenure
    self.repeated = RepeatedRequests()
    self.next = [:]
    self.reported = [:]
    self.behindSince = [:]
  }

  /// Removes the requests whose readings all replicas in sync have.
  mutating func takeAcknowledged() -> [Waiter] {
    guard let through = self.tenure?.acknowledged else { return [] }
    let count = self.waiters.prefix { $0.sequence <= through }.count
    guard count > 0 else { return [] }
    defer { self.waiters.removeFirst(count) }
    return Array(self.waiters[..<count])
  }
}
