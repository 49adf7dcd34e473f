import RaftConcurrency

/// Bounds and flushes the buffered writes of a host's sleeping databases, whose files are closed.
///
/// Reopening a database costs as much as twelve small writes, so its changed pages stay in memory:
/// at most 128 KiB for each database, and 64 MiB for the host. A write that does not fit reopens
/// the database. Each database holds its own pages; this type only counts them. A crash loses
/// nothing, because the buffered writes are applied again from the Raft log. On a nearly full disk,
/// the databases buffer no further pages, since a flush might not fit.
///
/// A periodic sweep flushes each database that was idle for one interval, or has had buffered pages
/// for ten. While many databases are written and the buffer is under three quarters full, it waits
/// 100 intervals instead, since flushing would take a third of the host's time. Flushes run one at
/// a time, which leaves threads for other work. Only if no flush has finished during a whole
/// interval does the sweep start another beside it.
package final class DeferredWrites: Sendable {
  /// Flushes the buffered pages of one database; it is called with access to the state machine.
  ///
  /// `isIdle` is true if the database is no longer being written, so that it can be closed again.
  package typealias Write = @Sendable (_ isIdle: Bool) -> Void

  /// A database that has buffered pages.
  private struct Entry {
    /// The position in the order of flushes; the lowest number goes first.
    var number: UInt64
    let account: DatabaseAccount
    let write: Write
    var pageCount = 0
    /// The number of sweeps since the database began to buffer pages.
    var age = 0
    /// Whether the database was written since the last sweep.
    var isUsed = true
  }

  private struct State {
    var entries: [ObjectIdentifier: Entry] = [:]
    var pageCount = 0
    var lastNumber: UInt64 = 0
    /// The databases that the last sweep chose to flush, in reverse order.
    var due: [Entry] = []
    /// Whether a flush has finished since the last sweep, and has gone on to the next database.
    var isProgressing = false
    /// Whether the next sweep is scheduled.
    var hasTimer = false
  }

  /// The limits on buffered pages of 4 KiB: 128 KiB for a database, and 64 MiB for the host.
  private static let pagesMax = (database: 32, host: 16_384)
  /// The most bytes that the databases of a host buffer together.
  package static let bytesMax: Int = DeferredWrites.pagesMax.host * 4096
  /// The number of sweeps after which a database is flushed even if it is still being written.
  ///
  /// It bounds how far the file lags the applied state. A busy host waits ten times as long.
  private static let ageMax = 10
  /// A host counts as busy if more than this many databases were written since the last sweep.
  private static let busyCount = 2 * DatabaseBudget.defaultSlotCount

  /// Runs its argument after one sweep interval.
  private let afterPause: @Sendable (@escaping @Sendable () -> Void) -> Void
  private let state = Guarded(State())

  init(afterPause: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void) {
    self.afterPause = afterPause
  }

  /// Asks whether a database may buffer `pageCount` pages in total, and records that number if so.
  ///
  /// - Returns: `false` if a limit would be exceeded. The database must then reopen its files.
  package func admit(_ pageCount: Int, of account: DatabaseAccount, _ write: @escaping Write)
    -> Bool
  {
    let (isAdmitted, needsTimer) = self.state.withLock { state in
      state.lastNumber += 1
      var entry =
        state.entries[ObjectIdentifier(account)]
        ?? Entry(number: state.lastNumber, account: account, write: write)
      let total = state.pageCount - entry.pageCount + pageCount
      guard pageCount <= Self.pagesMax.database, total <= Self.pagesMax.host else {
        return (false, false)
      }
      entry.pageCount = pageCount
      entry.isUsed = true
      state.pageCount = total
      state.entries[ObjectIdentifier(account)] = entry
      return (true, !exchange(&state.hasTimer, with: true))
    }
    if needsTimer { self.afterPause { [weak self] in self?.sweep() } }
    return isAdmitted
  }

  /// Records that a database no longer has buffered pages.
  package func release(_ account: DatabaseAccount) {
    self.state.withLock { state in
      let entry = state.entries.removeValue(forKey: ObjectIdentifier(account))
      state.pageCount -= entry?.pageCount ?? 0
    }
  }

  /// Chooses the databases to flush, and starts flushing unless that is already making progress.
  ///
  /// It schedules the next sweep as long as any database has buffered pages.
  private func sweep() {
    let (isStalled, needsTimer) = self.state.withLock { state in
      let isBusy =
        state.entries.values.count(where: \.isUsed) > Self.busyCount
        && state.pageCount < Self.pagesMax.host * 3 / 4
      state.due = state.entries.values
        .filter { isBusy ? $0.age >= 10 * Self.ageMax : !$0.isUsed || $0.age >= Self.ageMax }
        .sorted { $0.number > $1.number }
      for index in state.entries.indices {
        state.entries.values[index].isUsed = false
        state.entries.values[index].age += 1
      }
      state.hasTimer = !state.entries.isEmpty
      return (!exchange(&state.isProgressing, with: false), state.hasTimer)
    }
    if isStalled { self.writeNext() }
    if needsTimer { self.afterPause { [weak self] in self?.sweep() } }
  }

  /// Flushes the next database that is due, and continues with the following one when it is done.
  private func writeNext() {
    let next = self.state.withLock { state -> Entry? in
      while let due = state.due.popLast() {
        // Moves the database to the end of the order, so that a hung worker is not retried first by
        // every sweep.
        state.lastNumber += 1
        guard let entry = state.entries[ObjectIdentifier(due.account)] else { continue }
        state.entries[ObjectIdentifier(due.account)]?.number = state.lastNumber
        return entry
      }
      state.isProgressing = false
      return nil
    }
    guard let next else { return }
    next.account.withMachine(needsSlot: true) { [weak self] in
      next.write(!next.isUsed && next.age < Self.ageMax)
      self?.state.withLock { $0.isProgressing = true }
      self?.writeNext()
    }
  }
}
