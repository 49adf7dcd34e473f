import RaftConcurrency

/// Holds the node's newest metrics, which the core writes and all other tasks read.
///
/// Only the newest metrics are kept, so a slow reader misses some and never delays the core.
/// Readers that wait for some parts are not woken by changes of others.
final class MetricsBoard: Sendable {
  private struct Waiter {
    let parts: MetricsParts
    let continuation: UnsafeContinuation<Void, Never>
  }

  private struct State {
    var metrics: Metrics
    var version: UInt64 = 0
    // The version in which each part last changed. `InlineArray` needs macOS 26.
    #if os(macOS)
    var changed = [UInt64](repeating: 0, count: 9)
    #else
    var changed = InlineArray<9, UInt64>(repeating: 0)
    #endif
    var waiters: [UInt64: Waiter] = [:]
    var nextWaiter: UInt64 = 0
    /// At least the parts of all waiters.
    var awaited: MetricsParts = []

    /// Whether one of these parts is newer than this version.
    func isNewer(_ parts: MetricsParts, than version: UInt64) -> Bool {
      guard self.version > version else { return false }
      return self.changed.indices.contains {
        parts.rawValue & 1 << $0 != 0 && self.changed[$0] > version
      }
    }
  }

  private let state: Guarded<State>

  init(_ metrics: Metrics) {
    self.state = Guarded(State(metrics: metrics))
  }

  var latest: Metrics { self.state.withLock { $0.metrics } }
  var version: UInt64 { self.state.withLock { $0.version } }

  /// Whether the node runs and has applied its log through this position.
  func hasApplied(_ position: LogID) -> Bool {
    self.state.withLock {
      $0.metrics.failure == nil && $0.metrics.applied.nextIndex > position.index
    }
  }

  /// The newest metrics with their version, which grows with each change.
  var versioned: (metrics: Metrics, version: UInt64) {
    self.state.withLock { ($0.metrics, $0.version) }
  }

  /// Replaces the metrics; returns the parts that changed.
  @discardableResult
  func publish(_ metrics: Metrics) -> MetricsParts {
    self.update { shown in
      let parts = MetricsParts.changed(from: shown, to: metrics)
      if !parts.isEmpty { shown = metrics }
      return parts
    }
  }

  /// Changes the metrics in place; the body returns the parts that it changed.
  func update(_ body: (inout Metrics) -> MetricsParts) -> MetricsParts {
    let (parts, waiters) = self.state.withLock { state -> (MetricsParts, [Waiter]) in
      #if DEBUG
      let before = state.metrics
      #endif
      let parts = body(&state.metrics)
      #if DEBUG
      let found = MetricsParts.changed(from: before, to: state.metrics)
      precondition(parts == found, "\(parts) instead of \(found): \(before) -> \(state.metrics)")
      #endif
      guard !parts.isEmpty else { return (parts, []) }
      state.version += 1
      var rest = parts.rawValue
      while rest != 0 {
        state.changed[rest.trailingZeroBitCount] = state.version
        rest &= rest - 1
      }
      guard !state.awaited.isDisjoint(with: parts) else { return (parts, []) }
      state.awaited.subtract(parts)
      let woken = state.waiters.filter { !$0.value.parts.isDisjoint(with: parts) }
      for number in woken.keys { state.waiters[number] = nil }
      return (parts, woken.sorted { $0.key < $1.key }.map(\.value))
    }
    for waiter in waiters { waiter.continuation.resume() }
    return parts
  }

  /// Whether one of these parts is newer than this version.
  func hasNews(of parts: MetricsParts, after version: UInt64) -> Bool {
    self.state.withLock { $0.isNewer(parts, than: version) }
  }

  /// Waits until one of these parts is newer than this version, or the task is cancelled.
  func change(of parts: MetricsParts, after version: UInt64) async {
    let time = TestThread.beginWait()
    defer { time?.endWait() }
    let number = self.state.withLock { state in
      state.nextWaiter += 1
      return state.nextWaiter
    }
    await withTaskCancellationHandler {
      await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
        let isOver = self.state.withLock { state in
          // Cancellation may have come before the wait began.
          guard !state.isNewer(parts, than: version), !Task.isCancelled else { return true }
          state.waiters[number] = Waiter(parts: parts, continuation: continuation)
          state.awaited.formUnion(parts)
          return false
        }
        if isOver { continuation.resume() }
      }
    } onCancel: {
      let waiter = self.state.withLock { $0.waiters.removeValue(forKey: number) }
      waiter?.continuation.resume()
    }
  }
}
