package import Raft
import RaftConcurrency
import Synchronization

/// What the idempotency keys of a server, or of all groups of a host, share: the limit, warnings and gauges.
package final class KeyService: Sendable {
  /// The size of one table, for any thread.
  final class Gauge: Sendable {
    let count = Atomic(0)
    let byteCount = Atomic(0)
    /// The limit that the log has named; 0 if none.
    let keysMax = Atomic(0)
    /// How many of the keys are retained beyond their lifetime, as of the sweeper's last visit.
    let retainedCount = Atomic(0)
    /// The size of its large responses.
    let largeBytes = Atomic(0)
  }

  private struct State {
    var warnings: Set<[String?]> = []
    var gauges: [ObjectIdentifier: Gauge] = [:]
  }

  /// A host forgets its warnings at this count, since groups come and go without end.
  private static let warningCountMax: Int = 100_000

  package let keysMax: Int
  /// How long the keys that callers choose are kept, as far as there is room.
  let retention: Duration
  let versions: PeerVersions
  private let logger: NodeLogger
  private let state = Guarded(State())

  /// Creates it for the node of a server, or of a host's registry.
  package init(
    _ node: RaftNode<some StateMachine>, caller: any ServiceCaller, keysMax: Int,
    retention: Duration = .zero, logger: NodeLogger
  ) {
    self.retention = retention
    self.keysMax = min(max(keysMax, 0), KeyTable.keysMaxRange.upperBound)
    (self.versions, self.logger) = (PeerVersions(node, caller: caller), logger)
  }

  /// The keys of all tables, and how much of its limit the fullest one uses.
  package var usage: (count: Int, percent: Int) {
    self.state.withLock { Array($0.gauges.values) }.reduce((0, 0)) { usage, gauge in
      let (count, named) = (
        gauge.count.load(ordering: .relaxed), gauge.keysMax.load(ordering: .relaxed)
      )
      let limit = named > 0 ? self.keysMax : min(self.keysMax, KeyTable.releasedKeysMax)
      return (usage.0 + count, max(usage.1, count * 100 / max(limit, 1)))
    }
  }

  /// How many keys this table may retain beyond their lifetime; all tables share a tenth of the limit.
  func retainedCountMax(for table: Gauge) -> Int {
    self.share(of: max(self.keysMax / 10, 1), for: table) {
      $0.retainedCount.load(ordering: .relaxed)
    }
  }

  /// How many bytes of large responses this table may retain; all tables share 128 MiB.
  func largeBytesMax(for table: Gauge) -> Int {
    self.share(of: 128 << 20, for: table) { $0.largeBytes.load(ordering: .relaxed) }
  }

  /// Each table gets what the others leave of a total, and at least an equal part.
  private func share(of total: Int, for table: Gauge, use: (Gauge) -> Int) -> Int {
    let own: Int = use(table)
    return self.state.withLock { state in
      let part: Int = total / max(state.gauges.count, 1)
      guard own > part else { return part }
      let all: Int = state.gauges.values.reduce(0) { $0 + use($1) }
      return max(total - (all - own), part)
    }
  }

  func add(_ gauge: Gauge) { self.state.withLock { $0.gauges[ObjectIdentifier(gauge)] = gauge } }

  func remove(_ gauge: Gauge) { self.state.withLock { $0.gauges[ObjectIdentifier(gauge)] = nil } }

  /// Logs a warning once for the server, or once for the group that it concerns.
  func warnOnce(_ message: String, _ field: String, _ value: String, in group: String? = nil) {
    let subject: [String?] = [message, value, group]
    let isNew: Bool = self.state.withLock { state in
      if state.warnings.count >= Self.warningCountMax { state.warnings = [] }
      return state.warnings.insert(subject).inserted
    }
    guard isNew else { return }
    var fields: [String: Any] = [field: value]
    fields["group"] = group
    self.logger.log(.warning, message, fields)
  }

  /// The limit that the next envelope for this table names; `nil` while it needs none, or must have none.
  ///
  /// The first limit in the log ends the possibility of a rollback, so it comes as late as is safe.
  func limit(for table: Gauge) async -> Int? {
    guard table.keysMax.load(ordering: .relaxed) == 0 else { return self.keysMax }
    guard
      self.keysMax < KeyTable.releasedKeysMax
        || table.count.load(ordering: .relaxed) >= KeyTable.releasedKeysMax / 2
    else { return nil }
    let members = await self.versions.members(unconfirmedFor: .keyLimit)
    self.warn("the limit of idempotency keys stays at a million", until: members)
    return members == [] ? self.keysMax : nil
  }

  /// Warns of what these members hold up, if there are any.
  func warn(_ consequence: String, until members: [NodeID]?) {
    guard let members, !members.isEmpty else { return }
    self.warnOnce(
      "\(consequence) until these members are upgraded, started or removed", "members",
      members.map { "\($0)" }.joined(separator: ", "))
  }
}
