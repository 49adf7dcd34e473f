import Raft
import RaftCommandLine
import RaftConcurrency
import RaftPlatform
import RaftServing

/// Takes backups during a round, and afterwards restores each into a new cluster.
final class BackupCheck: Sendable {
  private struct Taken {
    let file: String
    /// The ledger when the backup began, and when it had ended.
    let from: Ledger.Mark
    let to: Ledger.Mark
  }

  /// How many backups of a round are restored.
  private static let countMax = 2

  private let cluster: ChaosCluster
  private let ledger: Ledger
  private let tally: Guarded<Tally>
  private let directory: String
  private let taken = Guarded<[Taken]>([])

  init(_ cluster: ChaosCluster, _ ledger: Ledger, _ tally: Guarded<Tally>, in directory: String) {
    (self.cluster, self.ledger, self.tally, self.directory) = (cluster, ledger, tally, directory)
  }

  /// Takes backups at any server, spread over the duration, until it is cancelled.
  func run(for duration: Duration) async {
    for _ in 0..<Self.countMax {
      try? await ContinuousClock().sleep(for: duration / (Self.countMax + 1))
      while !Task.isCancelled, await !self.take() {
        try? await ContinuousClock().sleep(for: .milliseconds(200))
      }
    }
  }

  /// Takes a backup of the recovered cluster if faults have prevented all; returns what is wrong.
  func complete() async -> [String] {
    do throws(Failure) {
      try await self.cluster.wait(for: "a backup") {
        self.taken.withLock { $0.isEmpty } ? await self.take() : true
      }
      return []
    } catch {
      return ["\(error); see \(self.directory)/backup-log"]
    }
  }

  private func take() async -> Bool {
    let launch = self.cluster.launch
    let file = "\(self.directory)/backup-\(self.taken.withLock { $0.count } + 1)"
    let words =
      ["backup", file, "--cluster", "\(self.cluster.client.anybody)", "--timeout", "3"]
      + (launch.certificates.map { ["--tls", $0.directory(ofClient: "chaos")] } ?? [])
    let from = self.ledger.mark
    guard
      let child = try? await ChildProcess.start(
        launch.program, words, standardError: "\(self.directory)/backup-log")
    else { return false }
    guard await child.end(within: ChaosCluster.stepTimeout) == .exited(0) else {
      child.signal(SIGKILL)
      self.tally.withLock { $0.count("backups that failed") }
      return false
    }
    let backup = Taken(file: file, from: from, to: self.ledger.mark)
    self.taken.withLock { $0.append(backup) }
    return true
  }

  /// Retires the cluster, and restores each backup; returns what is wrong.
  func restore() async -> [String] {
    for server in self.cluster.servers { await server.retire() }
    var findings: [String] = []
    for (number, backup) in zip(1..., self.taken.withLock { $0 }) {
      let restored = self.cluster.successor(firstID: 200 + 10 * number, restoring: backup.file)
      let result = await outcome { try await self.compare(backup, in: restored) }
      for server in restored.servers { await server.retire() }
      switch result {
      case .success(let found): findings += found.map { "backup \(number): \($0)" }
      case .failure(let error): findings.append("backup \(number) is not restored: \(error)")
      }
      findings += Round.unexpectedEvents(restored)
    }
    return findings
  }

  private func compare(_ backup: Taken, in restored: ChaosCluster) async throws(Failure) -> [String]
  {
    try await restored.found(3)
    let keys = try await restored.keys()
    try await restored.wait(for: "a write") {
      guard case .done = await restored.client.set("new", "", at: restored.client.anybody) else {
        return false
      }
      return true
    }
    self.tally.withLock {
      $0.count("backups restored and compared")
      $0.count("keys in restored backups", keys.count)
    }
    return self.ledger.violations(in: keys, from: backup.from, to: backup.to)
  }
}
