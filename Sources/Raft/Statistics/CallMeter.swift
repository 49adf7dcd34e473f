import Synchronization

/// Times the operations and queries of one replica for the ``CallMonitor`` of its server.
///
/// Every replica that runs a call times it, since any of them can be slow or stuck. But only one
/// replica counts it, so that a sum over all servers includes each call once. A query, or a command
/// that only the leader runs, counts where it runs. An entry that all replicas apply counts in the
/// process that appended it, and therefore not in a replay after a restart.
package final class CallMeter: Sendable {
  /// A call that has begun; end it exactly once.
  package struct Call {
    fileprivate let meter: CallMeter
    fileprivate let name: CallName
    fileprivate let start: Int64
    fileprivate let slot: Int?

    /// Ends a call that only this replica has run.
    package func end(hasFailed: Bool) {
      self.finish(count: 1, hasFailed: hasFailed)
    }

    /// Ends a call that every replica runs, for the entry or batch that ends at `logID`.
    package func end(at logID: LogID, count: Int = 1, hasFailed: Bool) {
      let isOwn: Bool =
        logID.leader.node == self.meter.node
        && logID.index.rawValue >= self.meter.firstProposed.load(ordering: .relaxed)
      self.finish(count: isOwn ? count : 0, hasFailed: hasFailed)
    }

    @inline(__always)
    private func finish(count: Int, hasFailed: Bool) {
      self.meter.monitor.end(
        CallSlots.Call(name: self.name, replica: self.meter.number, start: self.start),
        in: self.slot, count: count, hasFailed: hasFailed)
    }
  }

  private let monitor: CallMonitor
  /// The replica's number at the monitor.
  private let number: Int
  private let node: NodeID
  /// The lowest index at which this process has appended a command.
  private let firstProposed = Atomic<UInt64>(.max)
  /// The names of the listed queries by type; for so few, a linear search is faster than hashing.
  private let queries: [(type: ObjectIdentifier, name: CallName)]

  init(
    _ monitor: CallMonitor, node: NodeID, group: String?,
    queries: [(type: ObjectIdentifier, name: CallName)], queriesBlockWrites: Bool
  ) {
    self.monitor = monitor
    self.number = monitor.addReplica(of: group, queriesBlockWrites: queriesBlockWrites)
    self.node = node
    self.queries = queries
  }

  deinit { self.monitor.removeReplica(self.number) }

  /// The name of the queries of a type.
  package func name(ofQuery type: Any.Type) -> CallName {
    let wanted = ObjectIdentifier(type)
    return self.queries.first { $0.type == wanted }?.name ?? .unlistedQuery
  }

  /// Starts timing a call, and makes it visible as running.
  package func begin(_ name: CallName) -> Call {
    let start: Int64 = self.monitor.now
    let slot: Int? = self.monitor.slots.claim(
      for: CallSlots.Call(name: name, replica: self.number, start: start))
    return Call(meter: self, name: name, start: start, slot: slot)
  }

  /// Counts an attempt of a side effect that has just ended.
  ///
  /// An attempt delays no other call. So it is never reported as slow, and adds nothing to the time of its group.
  package func note(attemptOf name: CallName, since start: Instant, hasFailed: Bool) {
    self.monitor.add(name, since: start.nanoseconds, hasFailed: hasFailed)
  }

  /// Records that the replica appends commands from this index on; only its core may call this.
  func noteProposal(at index: LogIndex) {
    guard index.rawValue < self.firstProposed.load(ordering: .relaxed) else { return }
    self.firstProposed.store(index.rawValue, ordering: .relaxed)
  }
}

extension CallMeter? {
  /// Runs the body as a call that only this replica runs, and that fails if it throws.
  ///
  /// Without a meter or a name, it is not measured.
  @inline(__always)
  package func measure<Value, Failure>(_ name: CallName?, _ body: () throws(Failure) -> Value)
    throws(Failure) -> Value
  {
    guard let meter = self, let name else { return try body() }
    let call: CallMeter.Call = meter.begin(name)
    var hasFailed: Bool = true
    defer { call.end(hasFailed: hasFailed) }
    let value: Value = try body()
    hasFailed = false
    return value
  }
}

/// A store that measures the commands and queries of its machine itself, as long as it holds the state.
package protocol MeteredStore: DeferredStore {
  /// Takes the meter of the store's replica, before its node runs.
  func adopt(_ meter: CallMeter)
}

/// Times whole batches for a machine whose commands have no names.
///
/// Reading the clock twice for each command would cost more than many commands do.
struct BatchMeter: Sendable {
  let meter: CallMeter
  /// The store that times the commands itself once it holds the machine's state.
  let store: (any MeteredStore)?

  /// Starts timing a batch; `nil` if it has no commands, or if the store times them.
  func begin(_ slice: EntrySlice) -> CallMeter.Call? {
    guard slice.chunk.run.kind == .command, self.store?.holdsState != true else { return nil }
    return self.meter.begin(.command)
  }
}

extension RaftNode {
  /// The meter of this replica; `nil` without a server, and for the registry of a host.
  package var callMeter: CallMeter? { self.core.worker.callMeter }

  /// Reports the calls of this replica to a monitor; call it before the node runs.
  ///
  /// - Parameters:
  ///   - monitor: The monitor of the server or host.
  ///   - group: The name of the replica's group, on a host.
  ///   - queries: The names of the listed queries.
  ///   - actions: The buffer that gives operations the meter; `nil` for raw commands.
  package func measureCalls(
    with monitor: CallMonitor, group: String?,
    queries: [(type: ObjectIdentifier, name: CallName)], operationsThrough actions: ActionBuffer?
  ) {
    let store = self.durableStore as? any MeteredStore
    let meter = CallMeter(
      monitor, node: self.id, group: group, queries: queries, queriesBlockWrites: store == nil)
    store?.adopt(meter)
    actions?.callMeter = meter
    self.core.worker.callMeter = meter
    self.core.worker.batchMeter = actions == nil ? BatchMeter(meter: meter, store: store) : nil
  }
}
