package import RaftConcurrency

/// The threads of a machine's commands, and those that it shares with the other machines of a host.
package typealias CommandThreads = (commands: ThreadPool, machines: ThreadPool?)

/// Runs commands on another thread, so that the machine applies entries while one of them takes long.
///
/// That thread uses the machine only while the machine's own thread waits in ``lend()``. A wait ends after
/// a few milliseconds, as soon as the work is in ``withoutMachine(_:)``. When the work needs the machine
/// again, it asks for another turn.
package final class MachineLoan: Sendable {
  private struct State {
    var isLent = true
    /// Whether the work uses the machine, or waits for it.
    var (isUsing, isWaiting) = (false, false)
    var (hasStarted, wasInterrupted, isCancelled, isDone) = (false, false, false, false)
    /// How long the work has waited for the machine, and since when it does now.
    var waited = Duration.zero
    var waitingSince: ContinuousClock.Instant?

    mutating func grant() {
      (self.isLent, self.isUsing, self.isWaiting) = (true, self.isUsing || self.isWaiting, false)
    }
  }

  private static let turnNanoseconds: Int64 = 5_000_000

  private let state = Monitor(State())
  private let machineThreads: ThreadPool?
  private let requestTurn: @Sendable () -> Void

  /// - Parameters:
  ///   - machineThreads: Those that the machine shares with others.
  ///   - requestTurn: Must lead to ``lend()`` or ``cancel()``.
  package init(machineThreads: ThreadPool?, requestTurn: @escaping @Sendable () -> Void) {
    (self.machineThreads, self.requestTurn) = (machineThreads, requestTurn)
  }

  // MARK: For whoever has the machine

  /// Starts the work, and waits for one turn; returns whether the work is done.
  package func start(on threads: ThreadPool, _ work: @escaping @Sendable () -> Void) -> Bool {
    threads.submit {
      let isWanted = self.state.withLock { state in
        state.hasStarted = true
        return !state.isDone
      }
      guard isWanted else { return }
      self.take()
      if !self.isCancelled { work() }
      self.state.withLock { ($0.isUsing, $0.isDone) = (false, true) }
      self.state.wake()
    }
    return self.awaitTurn()
  }

  /// Gives the work another turn if it waits for one; returns whether it is done.
  package func lend() -> Bool {
    let (isWaiting, isDone) = self.state.withLock { state in
      defer { if state.isWaiting { state.grant() } }
      return (state.isWaiting, state.isDone)
    }
    guard isWaiting else { return isDone }
    self.state.wake()
    return self.awaitTurn()
  }

  /// Tells the work to give up, and lends it the machine until it has.
  package func cancel() {
    self.state.withLock { state in
      state.isCancelled = true
      // The threads that it waits for may need this one in order to finish.
      if !state.hasStarted { state.isDone = true }
      state.grant()
    }
    self.state.wake()
    self.machineThreads?.changeLimit(by: 1)
    _ = self.state.wait { $0.isDone ? true : nil }
    self.machineThreads?.changeLimit(by: -1)
    self.requestTurn()
  }

  private func awaitTurn() -> Bool {
    if self.state.wait(atMost: Self.turnNanoseconds, for: { $0.isDone ? true : nil }) != nil {
      return true
    }
    self.state.withLock { ($0.isLent, $0.wasInterrupted) = (false, true) }
    return self.state.wait { $0.isUsing ? nil : $0.isDone } == true
  }

  // MARK: For the work

  /// Whether the first turn is over.
  package var wasInterrupted: Bool { self.state.withLock { $0.wasInterrupted } }

  /// Whether the result is no longer wanted.
  package var isCancelled: Bool { self.state.withLock { $0.isCancelled } }

  /// A time that stands still while the work waits for the machine; for any thread.
  package var workTime: ContinuousClock.Instant {
    self.state.withLock { ($0.waitingSince ?? .now) - $0.waited }
  }

  /// Runs a part of the work that uses the machine only through ``withMachine(_:)``.
  package func withoutMachine<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure)
    -> Value
  {
    self.giveBack()
    defer { self.take() }
    return try body()
  }

  /// Waits for the machine, within ``withoutMachine(_:)``.
  package func withMachine<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure)
    -> Value
  {
    self.take()
    defer { self.giveBack() }
    return try body()
  }

  private func take() {
    let isLent = self.state.withLock { state in
      (state.isUsing, state.isWaiting) = (state.isLent, !state.isLent)
      if state.isWaiting { state.waitingSince = .now }
      return state.isLent
    }
    guard !isLent else { return }
    self.requestTurn()
    _ = self.state.wait { $0.isWaiting ? nil : true }
    self.state.withLock { $0.waited += $0.waitingSince.take()?.duration(to: .now) ?? .zero }
  }

  private func giveBack() {
    let isAwaited = self.state.withLock { state in
      state.isUsing = false
      return !state.isLent
    }
    if isAwaited { self.state.wake() }
  }
}
