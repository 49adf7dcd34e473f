package import RaftConcurrency

/// The threads of a machine's commands, and those that it shares with the other machines of a host.
package typealias CommandThreads = (commands: ThreadPool, machines: ThreadPool?)

/// Runs commands on another thread, so that the machine applies entries while one of them takes long.
///
/// That thread uses the machine only while the machine's own thread waits in ``lend()``. A wait ends after
/// a few milliseconds, as soon as the work is in ``withoutMachine(_:)``. When the work needs the machine
/// again, it asks for another turn.
package final class MachineLoan: Sendable {
  private enum Work {
    /// It waits for a thread.
    case queued
    case usingMachine
    /// It runs without the machine.
    case computing
    /// It needs the machine, and has asked for a turn.
    case waiting
    case done
  }

  private struct State {
    var work = Work.queued
    /// Whether the machine's thread waits, so that the work may take the machine.
    var isLent = true
    var (wasInterrupted, isCancelled) = (false, false)
    /// How long the work has waited for the machine, and since when it does now.
    var waited = Duration.zero
    var waitingSince: ContinuousClock.Instant?

    mutating func grant() {
      self.isLent = true
      if self.work == .waiting { self.work = .usingMachine }
    }
  }

  private static let turnNanoseconds: Int64 = 5_000_000

  private let state = Monitor(State())
  private let holder: MachineHolder
  private let machineThreads: ThreadPool?
  private let requestTurn: @Sendable () -> Void

  /// - Parameters:
  ///   - holder: The record of who has the machine.
  ///   - machineThreads: Those that the machine shares with others.
  ///   - requestTurn: Must lead to ``lend()`` or ``cancel()``.
  package init(
    from holder: MachineHolder, machineThreads: ThreadPool?,
    requestTurn: @escaping @Sendable () -> Void
  ) {
    (self.holder, self.machineThreads, self.requestTurn) = (holder, machineThreads, requestTurn)
  }

  // MARK: For whoever has the machine

  /// Starts the work, and waits for one turn; returns whether the work is done.
  package func start(on threads: ThreadPool, _ work: @escaping @Sendable () -> Void) -> Bool {
    threads.submit {
      let isWanted = self.state.withLock { state in
        if state.work == .queued { state.work = .computing }
        return state.work != .done
      }
      guard isWanted else { return }
      self.take()
      if !self.isCancelled { work() }
      self.holder.endLoan()
      self.state.withLock { $0.work = .done }
      self.state.wake()
    }
    return self.awaitTurn()
  }

  /// Gives the work another turn if it waits for one; returns whether it is done.
  package func lend() -> Bool {
    let work = self.state.withLock { state in
      defer { if state.work == .waiting { state.grant() } }
      return state.work
    }
    guard work == .waiting else { return work == .done }
    self.state.wake()
    return self.awaitTurn()
  }

  /// Tells the work to give up, and lends it the machine until it has.
  package func cancel() {
    self.state.withLock { state in
      state.isCancelled = true
      // The threads that it waits for may need this one in order to finish.
      if state.work == .queued { state.work = .done }
      state.grant()
    }
    self.state.wake()
    self.machineThreads?.changeLimit(by: 1)
    _ = self.state.wait { $0.work == .done ? true : nil }
    self.machineThreads?.changeLimit(by: -1)
    self.requestTurn()
  }

  private func awaitTurn() -> Bool {
    if self.state.wait(atMost: Self.turnNanoseconds, for: { $0.work == .done ? true : nil }) != nil
    {
      return true
    }
    self.state.withLock { ($0.isLent, $0.wasInterrupted) = (false, true) }
    return self.state.wait { $0.work == .usingMachine ? nil : $0.work == .done } == true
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
    defer { self.holder.beginLoan() }
    let isLent = self.state.withLock { state in
      assert(state.work == .computing, "the work takes the machine while it is \(state.work)")
      state.work = state.isLent ? .usingMachine : .waiting
      if !state.isLent { state.waitingSince = .now }
      return state.isLent
    }
    guard !isLent else { return }
    self.requestTurn()
    _ = self.state.wait { $0.work == .waiting ? nil : true }
    self.state.withLock { $0.waited += $0.waitingSince.take()?.duration(to: .now) ?? .zero }
  }

  private func giveBack() {
    self.holder.endLoan()
    let isAwaited = self.state.withLock { state in
      assert(
        state.work == .usingMachine, "the work gives the machine back while it is \(state.work)")
      state.work = .computing
      return !state.isLent
    }
    if isAwaited { self.state.wake() }
  }
}
