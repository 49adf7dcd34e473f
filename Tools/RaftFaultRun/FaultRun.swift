import RaftService

#if SQLite
import RaftSQLite
#endif

/// Real servers or hosts on a `TestCluster`, under the faults and the load that a seed draws.
///
/// The seed determines the plan, the order of the steps and their random numbers. It does not determine
/// election timeouts or the order of the disks' threads, so a failure may need several runs to recur.
package struct FaultRun: Sendable, CustomStringConvertible {
  /// What the application and its operator use.
  enum Feature: CaseIterable {
    case hosts, sqlite, keys, locks, timers, effects, subscribers, clients, autopilot, latency
    case changedBuilds, hangingHandlers, balancer, rejections, largeOperations, failingTimers
    /// The last of the first servers is a witness.
    case witness
    /// The cluster begins with one or two voters.
    case growth
    /// Each start lists all present servers as peers, and not the first ones.
    case currentPeers
    /// The log is archived, and points of it are restored after each step.
    case archive
    /// Each server archives to a directory of its own, and uploads to a bucket that fails.
    case uploads
    /// The replicas keep as many entries for the archive as they do by default, so that it must have no gap.
    case keptLog

    /// In how many of six runs it is drawn.
    var sixths: Int {
      switch self {
      case .witness, .archive, .uploads, .keptLog: 1
      case .changedBuilds, .hangingHandlers, .balancer, .largeOperations, .growth: 2
      case .hosts, .sqlite, .rejections, .failingTimers, .currentPeers: 3
      case .keys, .locks, .timers, .effects, .subscribers, .clients, .autopilot, .latency: 4
      }
    }
  }

  /// Another program fills one disk or those of a majority, or the cluster's writes fill all.
  enum Filling { case oneDisk, byOtherProgram, byOwnWrites }

  /// A broken promise; the text begins with the name of its check and a colon.
  struct Violation: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
  }

  /// The servers keep so few events that a slow subscriber loses some.
  static let emptyHistory = JournalHistory(eventsKept: 16)

  let seed: UInt64
  var serverCount: Int
  let snapshotAfter: Int
  var steps: [FaultStep]
  var features: [Feature]
  var episodes: [Episode]
  /// Whether the availability is checked after each step, and not after half of them.
  var checksEachStep = false
  /// Whether a burst of queries begins before and after each step, and not at a third of those times.
  var burstsAtEachStep: Bool = false
  /// What a step with a full disk may do.
  var fillings: [Filling] = [.oneDisk, .oneDisk, .byOtherProgram, .byOwnWrites]
  /// The timers in which a step with a trap may put that; `nil` stands for a write.
  var trapTimers: [HazardousTimer.Form?] = [nil, nil, .once, .recurring, .recurring, .completion]

  package init(seed: UInt64, stepCount: Int = 10) {
    var random = SeededGenerator(seed: seed)
    var features = Feature.allCases.filter {
      ![.archive, .uploads, .keptLog].contains($0) && random.draw(0...5) < $0.sixths
    }
    if seed % 6 == 0 { features += Self.archiveFeatures(by: seed / 6) }
    #if !SQLite
    features.removeAll { $0 == .sqlite }
    #endif
    if !features.contains(.sqlite) { features.removeAll { $0 == .failingTimers } }
    if features.contains(.hosts) { features.removeAll { $0 == .witness } }
    (self.seed, self.features) = (seed, features)
    (self.serverCount, self.snapshotAfter) = (
      random.pick([3, 3, 4, 5]), random.pick([20, 100, 5000])
    )
    self.steps = (0..<stepCount).map { _ in random.pick(FaultStep.allCases) }
    // The episodes must not depend on the number of steps.
    random = SeededGenerator(seed: seed << 8 &+ 127)
    self.episodes = Episode.allCases.filter {
      random.happens(oneIn: $0.isSolo ? 3 : 2) && $0.requiredFeature.map(features.contains) != false
    }
  }

  /// Replaces the last step by one that fills the disks of a majority.
  package mutating func endWithFullDisks() {
    (self.steps, self.fillings) = (
      self.steps.dropLast() + [.fullDisk], [.byOtherProgram, .byOwnWrites]
    )
  }

  /// Moves the run to SQLite, and replaces its last step by the deployment of a migration.
  package mutating func endWithMigration() {
    if !self.usesSQLite { self.features.append(.sqlite) }
    self.steps = self.steps.dropLast() + [.rollingRestart]
  }

  package mutating func archiveLog() {
    if !self.uses(.archive) { self.features += Self.archiveFeatures(by: self.seed) }
  }

  /// Consecutive numbers give each way to archive in turn.
  private static func archiveFeatures(by number: UInt64) -> [Feature] {
    [.archive] + (number & 1 == 0 ? [] : [.uploads]) + (number & 2 == 0 ? [] : [.keptLog])
  }

  package var usesSQLite: Bool { self.uses(.sqlite) }

  var witness: Int? { self.uses(.witness) ? self.serverCount : nil }

  func uses(_ feature: Feature) -> Bool { self.features.contains(feature) }

  package var description: String {
    "seed \(self.seed): \(self.serverCount) servers, a snapshot each \(self.snapshotAfter) entries"
      + self.features.map { ", \($0)" }.joined() + self.episodes.map { ", \($0)" }.joined()
  }

  /// Runs it, and throws the first broken promise.
  ///
  /// - Parameters:
  ///   - showsLogs: Whether the servers' logs are reported too.
  ///   - report: Gets each step when it begins.
  package func run(showsLogs: Bool = false, report: @escaping @Sendable (String) -> Void)
    async throws
  {
    func run<Machine: JournalMachine>(_: Machine.Type) async throws {
      for episode in self.episodes where episode.isSolo {
        report("episode \(episode), on the real clock")
        let logger = NodeLogger { if showsLogs { report("  \($0)") } }
        try await SoloServer<Machine>.run(episode, of: self, logger: logger)
      }
      if self.episodes.contains(.carelessness) {
        report("episode \(Episode.carelessness), on a cluster of its own")
        try await CarelessCluster.run(of: self)
      }
      if self.episodes.contains(.lateRetries) {
        report("episode \(Episode.lateRetries), on a cluster of its own")
        try await LateRetryCluster<Machine>.run(of: self)
      }
      if self.uses(.hosts) {
        try await Deployment<RaftHost<Machine>>.run(self, showsLogs, report)
      } else {
        try await Deployment<RaftServer<Machine>>.run(self, showsLogs, report)
      }
    }
    #if SQLite
    if self.uses(.sqlite) { return try await run(SQLiteJournal.Machine.self) }
    #endif
    try await run(Journal.self)
  }
}

extension SeededGenerator {
  mutating func draw(_ range: ClosedRange<Int>) -> Int {
    range.lowerBound + Int(self.next() % UInt64(range.count))
  }

  mutating func pick<Value>(_ values: [Value]) -> Value { values[self.draw(0...values.count - 1)] }
  mutating func happens(oneIn count: Int) -> Bool { self.draw(1...count) == 1 }
  mutating func time(upTo milliseconds: Int) -> Duration {
    .milliseconds(self.draw(0...milliseconds))
  }
}
