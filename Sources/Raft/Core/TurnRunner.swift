import RaftConcurrency
import RaftPlatform

/// Runs the turns of a core, in the core's own task or on a calling thread.
///
/// A *guest* is a calling thread that runs a turn in place of the core's task while that task
/// waits. The mailbox admits one thread at a time, either the task or a guest, so the driver needs
/// no lock.
final class TurnRunner: @unchecked Sendable {
  private let core: RaftCore
  private let driver: UnsafeMutablePointer<EngineDriver>
  private let chain = TurnChain()

  init(_ driver: consuming EngineDriver) {
    self.core = driver.core
    self.driver = .allocate(capacity: 1)
    self.driver.initialize(to: driver)
  }

  deinit {
    self.driver.deinitialize(count: 1)
    self.driver.deallocate()
  }

  /// Runs turns until the node stops, and returns the reason.
  ///
  /// - Parameter group: Runs the tasks that turns start.
  func run(in group: inout DiscardingTaskGroup) async -> NodeFailure {
    self.driver.pointee.begin()
    while true {
      for task in self.driver.pointee.takeTasks() { group.addTask { await task() } }
      if let failure = self.driver.pointee.failure {
        self.driver.pointee.closeLinks()
        return failure
      }
      guard self.driver.pointee.take(by: self, of: self.core) else {
        await self.core.mailbox.wait()
        continue
      }
      if self.driver.pointee.takenWriterCount() >= Self.chainedWriters {
        self.chain.run { self.driver.pointee.turn(of: self.core) }
      } else {
        self.driver.pointee.turn(of: self.core)
      }
      if self.driver.pointee.responseCount >= Self.yieldThreshold { await Task.yield() }
    }
  }

  /// From this many writers on, the core's task also runs the turns of followers in this process.
  ///
  /// With that many writers all threads are busy; with fewer, an idle thread can run these turns.
  private static let chainedWriters = 32

  /// After responding to at least this many writers, the core yields to them: most write again at
  /// once, and the next batch then contains all their commands.
  private static let yieldThreshold = 8

  // MARK: Turns on calling threads

  /// Runs one turn in place of the core's waiting task, and wakes the task if there is more to do.
  ///
  /// The mailbox must have admitted the calling thread.
  ///
  /// - Parameter isOnLoop: Whether that is the thread of the task too, which a slow turn would not relieve.
  func runTurnOnCaller(isOnLoop: Bool = false) {
    let hasWork = self.driver.pointee.take(by: self, of: self.core)
    if hasWork { self.driver.pointee.turn(of: self.core) }
    self.leave(isSlow: hasWork && !isOnLoop && self.driver.pointee.isSlow())
  }

  /// Has the event loop of the node's host run a turn, for which the mailbox has admitted a guest.
  @inline(never)
  func submitTurnToHost() {
    let isAccepted = self.core.hosting?.host.submit {
      // The turns of other groups have displaced the driver.
      raft_prefetch(self.driver, MemoryLayout<EngineDriver>.size)
      self.runTurnOnCaller(isOnLoop: true)
    }
    if isAccepted != true { self.leave(isSlow: false, isTaskNeeded: true) }
  }

  /// Runs several turns on a single writer's thread, which completes its write if the quorum is in
  /// this process.
  ///
  /// The results are published once, at the end. The mailbox must have admitted the calling thread.
  func runTurnsOnCaller() {
    let chain = self.chain
    var turns = 0
    var isSlow = false
    while turns < Self.guestTurnsMax, !isSlow, !self.driver.pointee.needsTask(),
      self.driver.pointee.take(by: self, of: self.core)
    {
      turns += 1
      chain.run { self.driver.pointee.work(of: self.core) }
      isSlow = self.driver.pointee.isSlow()
    }
    if turns > 0 { self.driver.pointee.finishTurn() }
    self.leave(isSlow: isSlow)
  }

  /// One turn to send the command to peers, one for their responses, and two for other events.
  private static let guestTurnsMax = 4

  private func leave(isSlow: Bool, isTaskNeeded: Bool = false) {
    let isHolding = self.driver.pointee.engine.isEveryWindowFull()
    self.core.mailbox.leave(
      under: self.driver.pointee.load(of: self.core, holding: isHolding),
      isTaskNeeded: isTaskNeeded || self.driver.pointee.needsTask(), isSlow: isSlow)
  }

  /// Gives access to the driver after the last turn, when no thread runs it any more.
  func withDriver(_ body: (inout EngineDriver) -> Void) { body(&self.driver.pointee) }
}
