import RaftCollections
import RaftConcurrency
import Synchronization

/// Passes events from the core to all watchers, each with a buffer of its own.
final class EventHub: Sendable {
  /// What ``take(_:)`` finds for a watcher.
  enum Found {
    case event(NodeEvent)
    /// No event yet; `isTurnNeeded` if the core must run a turn first, to report missed events.
    case nothing(isTurnNeeded: Bool)
    case ended
  }

  private struct Watcher {
    let number: UInt64
    let capacity: Int
    /// The unread events.
    var buffer = Deque<NodeEvent>()
    /// How many events were lost since the last one in the buffer.
    var missed = 0
    /// Whether it has received its first event, ``NodeEvent/Change/began(_:)``.
    var isWelcomed = false
    /// Whether it has got the event that the node has stopped.
    var knowsEnd = false
    var waiter: UnsafeContinuation<Void, Never>?

    var hasNews: Bool { !self.buffer.isEmpty }

    var hasRoom: Bool { self.buffer.count < self.capacity }

    mutating func add(_ event: NodeEvent) {
      // After a loss, the next event must be the one that reports it.
      guard self.missed == 0, self.hasRoom else {
        self.missed += 1
        return
      }
      self.buffer.append(event)
    }

    /// Adds the node's current state if this watcher is new or has missed events.
    mutating func settle(_ metrics: Metrics, at time: Timestamp) {
      if !self.isWelcomed {
        self.isWelcomed = true
        self.buffer.append(NodeEvent(at: time, change: .began(metrics)))
      } else if self.missed > 0, self.hasRoom {
        self.buffer.append(NodeEvent(at: time, change: .missed(self.missed, metrics)))
        self.missed = 0
      }
    }
  }

  private struct End {
    let metrics: Metrics
    let failure: NodeFailure
    let at: Timestamp
  }

  private struct State {
    var watchers: [Watcher] = []
    var next: UInt64 = 0
    var end: End?

    /// Updates all watchers, and returns the continuations of those that wait and have an event
    /// now.
    mutating func update(
      _ body: (inout Watcher) -> Void
    ) -> [UnsafeContinuation<Void, Never>] {
      var woken: [UnsafeContinuation<Void, Never>] = []
      for index in self.watchers.indices {
        body(&self.watchers[index])
        guard let waiter = self.watchers[index].waiter,
          self.end != nil || self.watchers[index].hasNews
        else { continue }
        self.watchers[index].waiter = nil
        woken.append(waiter)
      }
      return woken
    }

    func index(of number: UInt64) -> Int? {
      self.watchers.firstIndex { $0.number == number }
    }
  }

  private let state = Guarded(State())
  private let watcherCount = Atomic<Int>(0)

  /// Whether there are watchers; otherwise the core looks for no changes.
  var isWatched: Bool { self.watcherCount.load(ordering: .relaxed) > 0 }

  // MARK: The core's side

  /// Adds these events for all watchers.
  func notify(_ events: [NodeEvent]) {
    let woken = self.state.withLock { state in
      state.update { watcher in
        guard watcher.isWelcomed else { return }
        for event in events { watcher.add(event) }
      }
    }
    for waiter in woken { waiter.resume() }
  }

  /// Reports the node's state at the end of a turn to watchers that are new or have missed events.
  func settle(_ metrics: Metrics, at time: Timestamp) {
    let woken = self.state.withLock { state in
      state.update { $0.settle(metrics, at: time) }
    }
    for waiter in woken { waiter.resume() }
  }

  /// Notes that the node has stopped, with its last metrics.
  func end(_ metrics: Metrics, _ failure: NodeFailure, at time: Timestamp) {
    let woken = self.state.withLock { state in
      state.end = End(metrics: metrics, failure: failure, at: time)
      return state.update { _ in }
    }
    for waiter in woken { waiter.resume() }
  }

  // MARK: The watchers' side

  func subscribe(capacity: Int) -> UInt64 {
    self.watcherCount.wrappingAdd(1, ordering: .relaxed)
    return self.state.withLock { state in
      state.next += 1
      state.watchers.append(Watcher(number: state.next, capacity: capacity))
      return state.next
    }
  }

  func unsubscribe(_ number: UInt64) {
    self.watcherCount.wrappingSubtract(1, ordering: .relaxed)
    self.state.withLock { state in state.watchers.removeAll { $0.number == number } }
  }

  /// Takes the next event of this watcher.
  func take(_ number: UInt64) -> Found {
    self.state.withLock { state in
      guard let index = state.index(of: number) else { return .ended }
      if let event = state.watchers[index].buffer.popFirst() { return .event(event) }
      guard let end = state.end else {
        return .nothing(isTurnNeeded: state.watchers[index].missed > 0)
      }
      state.watchers[index].settle(end.metrics, at: end.at)
      if let event = state.watchers[index].buffer.popFirst() { return .event(event) }
      guard !state.watchers[index].knowsEnd else { return .ended }
      state.watchers[index].knowsEnd = true
      return .event(NodeEvent(at: end.at, change: .stopped(end.failure)))
    }
  }

  /// Waits until this watcher has an event, or its task is cancelled.
  func wait(_ number: UInt64) async {
    let time = TestThread.beginWait()
    defer { time?.endWait() }
    await withTaskCancellationHandler {
      await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
        let isOver = self.state.withLock { state in
          guard let index = state.index(of: number), !state.watchers[index].hasNews,
            state.end == nil, !Task.isCancelled
          else { return true }
          state.watchers[index].waiter = continuation
          return false
        }
        if isOver { continuation.resume() }
      }
    } onCancel: {
      let waiter = self.state.withLock { state in
        guard let index = state.index(of: number) else {
          return nil as UnsafeContinuation<Void, Never>?
        }
        defer { state.watchers[index].waiter = nil }
        return state.watchers[index].waiter
      }
      waiter?.resume()
    }
  }
}
