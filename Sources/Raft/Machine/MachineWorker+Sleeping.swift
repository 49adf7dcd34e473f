import RaftConcurrency

// Keeps the database of a hosted machine within the budget of its host.
extension MachineWorker {
  /// Joins the budget if the machine has a ``SleepingStore``, and waits until that may be opened.
  ///
  /// The node's start counts as one job, which ends when the worker runs.
  func joinDatabaseBudget() async {
    guard let host = self.hosting?.host, let durability,
      let store = durability.store as? any SleepingStore
    else { return }
    let account = DatabaseAccount(in: host.databases) { [weak self] in self?.add($0) }
    durability.shared = (store, account)
    store.join(account)
    await account.beginJob(needsSlot: true)
  }

  /// The executor on which the worker runs; `nil` for the global pool.
  ///
  /// An application's own store gets a dedicated thread, since its transactions may be bound to one
  /// thread.
  func machineThreads(isInPool: Bool) -> (any TaskExecutor)? {
    guard let durability else {
      return isInPool ? self.clock.applicationExecutor : self.clock.workExecutor
    }
    guard let budget = durability.shared?.account.budget, self.clock is SystemClock else {
      return self.backgroundThread(named: "raft-machine", isUrgent: true)
    }
    return budget.machineThreads
  }

  /// Begins a job on a hosted database, and waits for a slot in the budget if the job needs it
  /// open.
  func beginUse(for job: Job, of account: DatabaseAccount) async throws(NodeFailure) {
    guard let needsSlot = job.needsDatabase else { return }
    await account.beginJob(needsSlot: needsSlot)
    // If the node has abandoned the worker meanwhile, the directory may already belong to another
    // replica.
    guard Task.isCancelled else { return }
    self.reject(job)
    throw .shutdown
  }

  /// Tells the budget that a job has ended; `nil` stands for the node's start.
  func endUse(for job: Job?) {
    guard let (store, account) = self.durability?.shared,
      let isUse = job == nil ? true : job?.needsDatabase
    else { return }
    // A paused machine may have an unfinished batch, and so could never sleep.
    if self.workerState.failure != nil { store.close() }
    account.endJob(in: store, isUse: isUse)
  }
}

extension MachineWorker.Job {
  /// Whether the job is likely to need the database open; `nil` if the budget does not count the
  /// job.
  fileprivate var needsDatabase: Bool? {
    switch self {
    case .apply(let items): items.contains { $0.slice.chunk.run.kind == .command }
    case .applyStored, .install, .resume: true
    case .lend(let loan): loan.needsDatabase
    case .buildSnapshot, .abandon, .digestIfIdle: false
    case .sleep, .rest: nil
    }
  }
}
