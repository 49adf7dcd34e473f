package import Raft
import RaftCluster
package import RaftConcurrency
import RaftPlatform

extension RaftServer {
  /// The value that the body computes from this server's machine: now, and after each change.
  ///
  /// ```swift
  /// for try await flag in server.observe({ $0.flags["dark"] }) { update(flag) }
  /// ```
  ///
  /// - Parameters:
  ///   - limit: How long the first value waits for a leader.
  ///   - body: Reads the machine; it should be quick, since no command is applied meanwhile.
  @_disfavoredOverload  // So that the body of an observed query needs no type annotation.
  public func observe<Value: Equatable & Sendable>(
    within limit: Duration = .seconds(10), _ body: @escaping @Sendable (Machine) throws -> Value
  ) -> ObservedValues<Value> {
    self.observe(named: .closure, within: limit, body)
  }

  /// Observes the machine, and measures each evaluation as a call with this name.
  func observe<Value: Equatable & Sendable>(
    named name: CallName, within limit: Duration,
    _ body: @escaping @Sendable (Machine) throws -> Value
  ) -> ObservedValues<Value> {
    ObservedValues(
      at: self, overhead: .microseconds(250), dispatch: .microseconds(50),
      turns: self.replica.observerTurns
    ) { consistency, meter in
      try await self.read(throwingAs: name, consistency, within: limit) { machine in
        try meter.measure { try body(machine) }
      }
    }
  }
}

/// A value of the replicated state: the current one, and then each different one.
///
/// The first value shows every write that any server had acknowledged. Later ones follow this
/// server's state, and never go back; while the server is cut off, none arrives. A value is computed
/// when it is asked for, so a slow reader skips values, gets the newest one, and uses no memory.
/// While writes continue, evaluations are spaced: those of one observer take a fortieth of the time, and
/// those of all observers of a server or host a tenth.
///
/// The sequence ends only by an error: `CancellationError`, a `ClusterError` if the replica stops, is
/// removed or goes out of service, or what the observed closure throws. Each iteration begins anew.
public struct ObservedValues<Value: Equatable & Sendable>: AsyncSequence, Sendable {
  private let evaluate: @Sendable (ReadConsistency, EvaluationMeter) async throws -> Value
  /// Returns the position of the last entry that the replica has applied.
  private let applied: @Sendable () -> LogID?
  /// Waits until the pace allows another evaluation, and an entry after the given one is applied.
  private let wait: @Sendable (LogID?, inout EvaluationPace) async throws -> Void
  /// The pace with which each iteration begins.
  private let pace: EvaluationPace
  /// Makes slow evaluations run one at a time; `nil` if evaluations do not block commands.
  private let turns: Permits?

  /// Creates the sequence of the values that `evaluate` returns.
  ///
  /// - Parameters:
  ///   - overhead: The fixed delay that an evaluation causes for writers. Simultaneous evaluations
  ///     cause it only once.
  ///   - dispatch: The processor time that each evaluation takes in addition to its measured time.
  ///   - turns: The permit that a slow evaluation must hold, if evaluations keep the state machine
  ///     from applying commands.
  package init<Machine>(
    at server: RaftServer<Machine>, overhead: Duration, dispatch: Duration = .zero,
    turns: Permits? = nil,
    _ evaluate: @escaping @Sendable (ReadConsistency, EvaluationMeter) async throws -> Value
  ) {
    let replica = server.replica
    self.evaluate = evaluate
    self.turns = turns
    self.pace = EvaluationPace(
      overhead: overhead, dispatch: dispatch, sharing: server.shared.observerShare)
    self.applied = { replica.node.metrics.applied }
    self.wait = { try await replica.waitForEntry(after: $0, at: &$1) }
  }

  /// Begins an iteration.
  public func makeAsyncIterator() -> Iterator { Iterator(of: self) }

  /// Reads the values in order.
  public struct Iterator: AsyncIteratorProtocol {
    private let values: ObservedValues
    /// The last computed value, and the last entry that was applied before that computation.
    private var last: (value: Value, applied: LogID?)?
    private var pace: EvaluationPace
    private var isFinished = false

    fileprivate init(of values: ObservedValues) {
      self.values = values
      self.pace = values.pace
    }

    /// The newest value that differs from the one before; `nil` after an error was thrown.
    public mutating func next() async throws -> Value? {
      guard !self.isFinished else { return nil }
      do { return try await self.nextValue() } catch {
        self.isFinished = true
        self.last = nil
        throw Task.isCancelled ? CancellationError() : error
      }
    }

    /// Evaluates after each change of the state, until the result differs from the last value.
    private mutating func nextValue() async throws -> Value {
      while true {
        if let last { try await self.values.wait(last.applied, &self.pace) }
        try Task.checkCancellation()
        let turn: Permits? = self.pace.isSlow ? try await self.values.turns?.acquire() : nil
        defer { turn?.release() }
        // Read the position first, so that a change during the evaluation triggers another one.
        let applied = self.values.applied()
        let meter = EvaluationMeter()
        let value = try await self.values.evaluate(self.last == nil ? .linearizable : .local, meter)
        let isNew = meter.measure { self.last.map { $0.value != value } ?? true }
        self.pace.spend(meter.cost, at: SystemClock().now())
        self.last = (value, applied)
        if isNew { return value }
      }
    }
  }
}

/// Adds up the processor time of an evaluation.
///
/// Unlike elapsed time, it does not grow while the thread waits or the process is suspended.
package final class EvaluationMeter: Sendable {
  private let total = Guarded(Duration.zero)

  var cost: Duration { self.total.withLock { $0 } }

  package func measure<Value>(_ body: () throws -> Value) rethrows -> Value {
    let start = threadProcessorTime()
    defer { self.total.withLock { $0 += threadProcessorTime() - start } }
    return try body()
  }
}

extension ReplicaService {
  /// Waits for the end of the observer's pause, and then until an entry after `applied` is applied.
  fileprivate func waitForEntry(after applied: LogID?, at pace: inout EvaluationPace) async throws {
    let clock = SystemClock()
    while !Task.isCancelled, self.stopped.current == nil,
      let end = pace.endOfNextPause(at: clock.now())
    {
      _ = await self.stopped.value(within: end - clock.now())
    }
    pace.endPause(at: clock.now())
    guard let applied else { return }
    for await progress in self.node.watch(\.subscriberProgress) {
      do { if try progress.get().nextIndex > applied.index.next { return } } catch {
        throw ClusterError(.unavailable, error.description)
      }
    }
  }
}
