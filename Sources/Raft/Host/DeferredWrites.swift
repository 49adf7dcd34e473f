import RaftConcurrency

/// Bounds the pages that the sleeping databases of a host keep in memory, and has them written in time.
///
/// Waking costs as much as a dozen small writes. So a database collects them, and wakes when it has been
/// idle for a sweep or is ten sweeps behind. They wake one after the other, which leaves threads for other work.
/// While many are written and memory is left, they wait ten times as long, since waking would take a
/// third of the host's time.
package final class DeferredWrites: Sendable {
  /// Writes the pages of a database, with access to its machine.
  package typealias Write = @Sendable (_ isIdle: Bool) -> Void

  private struct Entry {
    var number: UInt64
    let account: DatabaseAccount
    let write: Write
    var pageCount = 0
    var age = 0
    var isUsed = true
  }

  private struct State {
    var entries: [ObjectIdentifier: Entry] = [:]
    var (pageCount, lastNumber) = (0, UInt64(0))
    /// The next one is last.
    var due: [Entry] = []
    /// Whether one has been written since the last sweep, and further ones will follow it.
    var isProgressing = false
    var hasTimer = false
  }

  /// Bounds the memory of deferred pages, at 128 KiB for a database and 64 MiB for the host.
  private static let pagesMax = (database: 32, host: 16_384)
  /// After so many sweeps the pages are written, which bounds how far the file is behind.
  private static let ageMax = 10
  /// A host is busy if more databases were written since the last sweep.
  private static let busyCount = 2 * DatabaseBudget.defaultSlotCount

  private let afterPause: @Sendable (@escaping @Sendable () -> Void) -> Void
  private let state = Guarded(State())

  init(afterPause: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void) {
    self.afterPause = afterPause
  }

  /// Notes that a database keeps so many pages; `false` if it must wake instead.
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
      (entry.pageCount, entry.isUsed, state.pageCount) = (pageCount, true, total)
      state.entries[ObjectIdentifier(account)] = entry
      return (true, !exchange(&state.hasTimer, with: true))
    }
    if needsTimer { self.afterPause { [weak self] in self?.sweep() } }
    return isAdmitted
  }

  /// Notes that a database keeps no pages any more.
  package func release(_ account: DatabaseAccount) {
    self.state.withLock { state in
      let entry = state.entries.removeValue(forKey: ObjectIdentifier(account))
      state.pageCount -= entry?.pageCount ?? 0
    }
  }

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

  private func writeNext() {
    let next = self.state.withLock { state -> Entry? in
      while let due = state.due.popLast() {
        // A worker that hangs must not stay first.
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
