import RaftCollections
package import RaftConcurrency
import RaftPlatform

/// Limits how many databases of a host are open, and has the threads that they share.
///
/// An open database holds a *slot*. A job that needs one waits for it, in order and without a thread,
/// while the databases that were unused for longest go to sleep. A holder never waits for another
/// slot, so each wait ends. Only a database's own worker opens and closes it.
package final class DatabaseBudget: Sendable {
  private struct State {
    var holders: [DatabaseAccount] = []
    var waiting = Deque<(account: DatabaseAccount, turn: Promise<Void>)>()
    /// Counts the uses of all databases.
    var useCount: UInt64 = 0
    /// The count at the last sweep, and at the one before it.
    var swept: (last: UInt64, before: UInt64) = (0, 0)
    var hasTimer = false
    /// How many databases have closed since the heap was trimmed.
    var closedCount = 0
    /// How many have opened since the last sweep, and how many sweeps in a row were left out.
    var (openedCount, skippedSweeps) = (0, 0)
    var longCommandCount = 0
    var lastTrim = ContinuousClock.now

    mutating func note(hasLongCommand: Bool, of account: DatabaseAccount) {
      guard exchange(&account.hasLongCommand, with: hasLongCommand) != hasLongCommand else {
        return
      }
      self.longCommandCount += hasLongCommand ? 1 : -1
    }
  }

  /// How far a holder is in going to sleep.
  enum Phase {
    case staying
    /// Its worker has the job.
    case asked
    case closing
    /// It could not close, and is not asked again before its next use or the next sweep.
    case unable
  }

  /// So many databases may be open even with 1,024 descriptors.
  package static let defaultSlotCount = 32
  /// The databases of a host that run queries at once, and the queries of each.
  package static let queriesMax = (host: 10, database: 3)
  /// The pause between sweeps; a database sleeps if it was not used between two of them.
  static let sweepNanoseconds: Int64 = 3_000_000_000
  /// What the write-ahead logs of the open databases share.
  private static let logBytes = 32 << 20
  private static let machineThreadsMax = 4
  /// The caches and threads of so many databases are worth returning to the system, when the last one closes.
  private static let trimmedCount = 16

  package let deferredWrites: DeferredWrites
  private let slotCount: Int
  private let afterPause: @Sendable (@escaping @Sendable () -> Void) -> Void
  private let state = Guarded(State())
  private let pools = Guarded<[String: ThreadPool]>([:])

  /// - Parameter afterPause: Runs its argument when the next sweep is due.
  package init(
    slotCount: Int, afterPause: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void
  ) {
    (self.slotCount, self.afterPause) = (slotCount, afterPause)
    self.deferredWrites = DeferredWrites(afterPause: afterPause)
  }

  /// How many databases hold a slot.
  package var openCount: Int { self.state.withLock { $0.holders.count } }

  /// The length at which the write-ahead log of a database is copied into its file.
  package var logBytesShare: Int { max(1 << 20, Self.logBytes / max(1, self.openCount)) }

  /// How much of its cache a connection may keep after its work.
  package var cacheBytesShare: Int { max(256 << 10, (128 << 20) / max(1, self.openCount)) }

  /// How many databases a process with these limits can keep open.
  ///
  /// Each takes at most 10 descriptors, and about 2 MiB when many are open. They get two thirds of the
  /// descriptors beyond the first 1,024, and a quarter of the memory.
  package static func slotCount(descriptors: Int, memoryBytes: Int) -> Int {
    max(Self.defaultSlotCount, min((descriptors - 1024) / 15, memoryBytes >> 23, 4096))
  }

  // MARK: Threads

  /// The threads that apply entries; `nil` if the system provides none.
  package var machineThreads: ThreadPool? {
    try? self.pool("raft-machine", Self.machineThreadsMax)
  }

  /// The threads of commands; only long ones need more than those of the machines.
  func commandThreads() throws(ThreadCreationError) -> ThreadPool {
    try self.pool("raft-command", 64, idleMax: 2 * Self.machineThreadsMax)
  }

  /// The threads of queries.
  package func queryThreads() throws(ThreadCreationError) -> ThreadPool {
    try self.pool("raft-query", Self.queriesMax.host)
  }

  /// The threads for databases that find all those busy; their queries must leave slots for writes.
  package func spareQueryThreads() throws(ThreadCreationError) -> ThreadPool {
    try self.pool("raft-spare", min(self.slotCount / 2, 64), idleMax: 1)
  }

  private func pool(_ name: String, _ count: Int, idleMax: Int = .max)
    throws(ThreadCreationError) -> ThreadPool
  {
    try self.pools.withLock { (pools) throws(ThreadCreationError) in
      if let pool = pools[name] { return pool }
      let pool = try ThreadPool(named: name, threadsMax: count, idleMax: idleMax)
      pools[name] = pool
      return pool
    }
  }

  // MARK: Slots

  /// Notes a job or query; returns what to wait for if it needs a slot that the database lacks.
  func begin(_ account: DatabaseAccount, needsSlot: Bool) -> Promise<Void>? {
    self.change { state in
      account.userCount += 1
      guard needsSlot, account.slot == nil else { return nil }
      let turn = Promise<Void>()
      state.waiting.append((account, turn))
      return turn
    }
  }

  /// Notes the end of a job or query.
  func end(_ account: DatabaseAccount, isUse: Bool, hasLongCommand: Bool? = nil) {
    self.change { state in
      account.userCount -= 1
      if let hasLongCommand { state.note(hasLongCommand: hasLongCommand, of: account) }
      guard isUse else { return }
      state.useCount += 1
      account.lastUse = state.useCount
      if account.phase == .unable { account.phase = .staying }
    }
  }

  /// Gives a slot to a database that has opened without one; `false` if none is free.
  func admit(_ account: DatabaseAccount, evenIfFull: Bool) -> Bool {
    self.change { state in
      guard account.slot == nil else { return true }
      guard evenIfFull || state.holders.count < self.capacity(state) else { return false }
      self.hold(account, &state)
      return true
    }
  }

  /// Takes back the slot of a database that is closed, if it has one.
  func release(_ account: DatabaseAccount, wasOpen: Bool = true) {
    let endsBurst = self.change { state in
      guard let slot = account.slot else { return false }
      state.holders.swapAt(slot, state.holders.count - 1)
      state.holders[slot].slot = slot
      state.holders.removeLast().slot = nil
      state.note(hasLongCommand: false, of: account)
      account.phase = .staying
      if wasOpen { state.closedCount += 1 }
      guard state.holders.isEmpty, state.waiting.isEmpty, state.closedCount >= Self.trimmedCount
      else { return false }
      state.closedCount = 0
      return true
    }
    guard endsBurst else { return }
    for pool in self.pools.withLock({ $0 }).values { pool.endSpareThreads() }
    raft_trim_heap()
  }

  /// Whether a database that was asked to sleep still has to.
  func beginClosing(_ account: DatabaseAccount) -> Bool {
    self.change { state in
      guard account.phase == .asked else { return false }
      let closing = state.holders.count { $0.phase == .closing }
      let isDue = account.lastUse <= state.swept.before || self.shortage(state) > closing
      account.phase = isDue ? .closing : .staying
      return isDue
    }
  }

  func noteUnableToClose(_ account: DatabaseAccount) {
    self.change { _ in account.phase = .unable }
  }

  /// Long commands get further slots, since they cannot give theirs up for other tenants.
  private func capacity(_ state: State) -> Int {
    self.slotCount + min(state.longCommandCount, Self.defaultSlotCount)
  }

  private func shortage(_ state: State) -> Int {
    state.holders.count + state.waiting.count - self.capacity(state)
  }

  private func hold(_ account: DatabaseAccount, _ state: inout State) {
    state.holders.append(account)
    state.openedCount += 1
    state.useCount += 1
    (account.slot, account.lastUse) = (state.holders.count - 1, state.useCount)
  }

  /// Changes the state, hands out the free slots, and asks for those that are lacking.
  private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    var (turns, asked, needsTimer) = ([Promise<Void>](), [DatabaseAccount](), false)
    let value = self.state.withLock { state in
      let value = body(&state)
      while state.holders.count < self.capacity(state), let next = state.waiting.popFirst() {
        self.hold(next.account, &state)
        turns.append(next.turn)
      }
      if self.shortage(state) > 0 { asked = self.chooseSleepers(state) }
      needsTimer = !state.holders.isEmpty && !exchange(&state.hasTimer, with: true)
      return value
    }
    for turn in turns { turn.fulfill(()) }
    for account in asked { account.post(.sleep) }
    if needsTimer { self.afterPause { [weak self] in self?.sweep() } }
    return value
  }

  /// A holder that is in use may stay so for long, so it does not count even if it was asked.
  private func chooseSleepers(_ state: State) -> [DatabaseAccount] {
    let expected = state.holders.count {
      $0.phase == .closing || $0.phase == .asked && $0.userCount == 0
    }
    let unused = state.holders.lazy.filter { $0.phase == .staying && $0.userCount == 0 }
    var chosen: [DatabaseAccount] = []
    while chosen.count < self.shortage(state) - expected,
      let oldest = unused.min(by: { $0.lastUse < $1.lastUse })
    {
      oldest.phase = .asked
      chosen.append(oldest)
    }
    return chosen
  }

  /// Sends the databases to sleep that were not used since the last sweep.
  private func sweep() {
    let idle = self.change { state -> [DatabaseAccount] in
      state.hasTimer = false
      // While many open, each is used so seldom that it would sleep between its writes.
      let isFilling = exchange(&state.openedCount, with: 0) > 2 * Self.defaultSlotCount
      state.skippedSweeps = isFilling ? (state.skippedSweeps + 1) % 10 : 0
      guard state.skippedSweeps == 0 || self.slotCount <= state.holders.count else { return [] }
      state.swept = (state.useCount, state.swept.last)
      for account in state.holders where account.phase == .unable { account.phase = .staying }
      let idle = state.holders.filter { [last = state.swept.before] in
        $0.phase == .staying && $0.userCount == 0 && $0.lastUse <= last
      }
      for account in idle { account.phase = .asked }
      return idle
    }
    for account in idle { account.post(.sleep) }
    self.trimHeapIfDue()
  }

  /// Caches move between threads, and the allocator would keep for each the most that it ever had.
  private func trimHeapIfDue() {
    let isDue = self.state.withLock { state in
      guard state.lastTrim + .seconds(60) <= .now else { return false }
      state.lastTrim = .now
      return true
    }
    if isDue { try? self.commandThreads().submit { raft_trim_heap() } }
  }
}
