import RaftConcurrency

/// A database that can *sleep*: it then has no connection, cache or write-ahead log.
///
/// It wakes by itself for any call that needs its files, so no result depends on when it sleeps.
package protocol SleepingStore: DurableStore {
  /// Whether it has a connection.
  var isAwake: Bool { get }

  /// Whether its files are open, although they have hardly been needed since it was started or replaced.
  var isSeldomNeeded: Bool { get }

  /// Whether it is applying a large change; any thread may ask.
  var isBusy: Bool { get }

  /// Whether a long command, or the writing of its change, keeps it awake.
  var hasLongCommand: Bool { get }

  /// Whether it has written much of an unfinished change, which it would have to repeat after a sync.
  ///
  /// That ends during a job of the worker, even if the change is never finished.
  var hasStagedChange: Bool { get }

  /// Whether it has that, or is copying a finished change in steps.
  var isWritingLargeChange: Bool { get }

  /// Makes it use the threads and limits of a host; called before it is opened.
  func join(_ account: DatabaseAccount)

  /// Goes to sleep, between two batches; it stays awake while a query runs.
  func fallAsleep()
}

/// The part of one database in a ``DatabaseBudget``.
package final class DatabaseAccount: @unchecked Sendable {
  package let budget: DatabaseBudget
  /// Gives the database's worker a job.
  let post: @Sendable (MachineWorker.Job) -> Void
  // The lock of the budget guards these.
  /// Its place among the holders.
  var slot: Int?
  var phase = DatabaseBudget.Phase.staying
  /// The jobs and queries that have begun and not ended.
  var userCount = 0
  var lastUse: UInt64 = 0
  var hasLongCommand = false

  init(in budget: DatabaseBudget, post: @escaping @Sendable (MachineWorker.Job) -> Void) {
    (self.budget, self.post) = (budget, post)
  }

  // MARK: For the database

  /// Runs the body with the machine, later, unless the node stops first.
  package func withMachine(needsSlot: Bool, _ body: @escaping @Sendable () -> Void) {
    self.post(.lend(.init(lend: body, reject: {}, needsDatabase: needsSlot)))
  }

  /// Runs a query, during which the database is not asked to sleep.
  package func query(_ body: () -> Void) {
    _ = self.budget.begin(self, needsSlot: false)
    body()
    self.budget.end(self, isUse: true)
  }

  /// Notes that the database is closed for good.
  package func close() { self.budget.release(self) }

  // MARK: For the worker

  /// Begins a job; if that needs the database, waits for a slot.
  func beginJob(needsSlot: Bool) async {
    await self.budget.begin(self, needsSlot: needsSlot)?.wait()
  }

  /// Ends a job, after which the database has a slot exactly if it is awake.
  func endJob(in store: any SleepingStore, isUse: Bool) {
    let wasAwake = store.isAwake
    // Thousands of starts would fill all slots, and leave the heap in fragments for good.
    if store.isSeldomNeeded, self.budget.openCount > DatabaseBudget.defaultSlotCount {
      store.fallAsleep()
    }
    // A job that seldom needs the database, such as a backup, wakes it without a slot.
    if store.isAwake, !self.budget.admit(self, evenIfFull: false) {
      store.fallAsleep()
      if store.isAwake { _ = self.budget.admit(self, evenIfFull: true) }
    }
    if !store.isAwake { self.budget.release(self, wasOpen: wasAwake) }
    self.budget.end(self, isUse: isUse, hasLongCommand: store.hasLongCommand)
  }

  /// Sends the database to sleep, unless the reason for that has passed.
  func sendToSleep(_ store: any SleepingStore) {
    guard self.budget.beginClosing(self) else { return }
    store.fallAsleep()
    if store.isAwake { self.budget.noteUnableToClose(self) } else { self.budget.release(self) }
  }
}
