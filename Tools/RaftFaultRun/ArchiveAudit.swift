import RaftCluster
import RaftConcurrency
import RaftService

/// Compares the states that are restored from the archive with those that the replicas had there.
final class ArchiveAudit: Sendable {
  /// A state of one log.
  struct Sample: Hashable, Sendable {
    let index: LogIndex
    let time: Timestamp
    /// The machine's content, with its timers, effects and events.
    let content: String

    init?(
      _ machine: some JournalMachine, _ applied: LogID?, _ time: Timestamp,
      _ application: ApplicationService?
    ) {
      guard let applied else { return nil }
      // What the leader has not logged yet may differ between builds.
      let logged = application?.summary.split(separator: ",").dropLast().joined() ?? ""
      (self.index, self.time, self.content) = (
        applied.index, time, "\(machine.fingerprint), \(logged)"
      )
    }
  }

  private let seen = Guarded<[ClusterID: [LogIndex: Sample]]>([:])
  private let restored = Guarded<[(cluster: ClusterID, point: RestorePoint, state: Sample)]>([])

  /// Notes the states of a replica until the task is cancelled.
  func observe(_ server: RaftServer<some JournalMachine>) async {
    let (node, application) = (server.node, server.forwarding.application)
    while !Task.isCancelled {
      await node.clock.sleep(for: .milliseconds(300))
      guard let cluster = node.metrics.cluster,
        let sample = try? await node.withPosition({ Sample($0, $1, $2, application) }),
        node.metrics.cluster == cluster
      else { continue }
      self.seen.withLock { $0[cluster, default: [:]][sample.index] = sample }
    }
  }

  /// The states of the logs that have some among these entries.
  func samples(in entries: ClosedRange<LogIndex>) -> [Sample] {
    self.seen.withLock { $0.values.flatMap(\.values) }.filter { entries.contains($0.index) }
      .sorted { ($0.index, $0.time) < ($1.index, $1.time) }
  }

  func note(_ state: Sample, of cluster: ClusterID, at point: RestorePoint) {
    self.restored.withLock { $0.append((cluster, point, state)) }
  }

  /// How many states were restored, and how many of them a replica was seen with.
  var counts: (restored: Int, compared: Int) {
    let (restored, seen) = (self.restored.withLock { $0 }, self.seen.withLock { $0 })
    return (restored.count, restored.count { seen[$0.cluster]?[$0.state.index] != nil })
  }

  /// It also counts the states that were seen after a restore, and which that should have had.
  var violation: String? {
    let seen = self.seen.withLock { $0 }
    for (cluster, point, state) in self.restored.withLock({ $0 }) {
      if let sample = seen[cluster]?[state.index], sample != state {
        return "wrong restore: \(point) gives \(state), but a replica had \(sample)"
      }
      switch point {
      case .index(let index) where index != state.index:
        return "wrong restore: \(point) gives \(state)"
      case .time(let time):
        // The entry with which a leader begins repeats the last time, and changes nothing.
        let later = seen[cluster]?.values.first {
          $0.time <= time && $0.index > state.index
            && ($0.time, $0.content) != (state.time, state.content)
        }
        guard later != nil || state.time > time else { continue }
        return "wrong restore: \(point) gives \(state), beside \(later as Any)"
      case .index, .end: continue
      }
    }
    return nil
  }
}
