import RaftCollections
import RaftConcurrency
import Synchronization

/// A writer whose commands were passed to the machine.
@usableFromInline
struct IndexedWriter: Sendable {
  /// The range of its commands in the log.
  @usableFromInline let first: LogIndex
  @usableFromInline let last: LogIndex
  @usableFromInline let form: Writer.Form
  @usableFromInline let token: ReplyToken

  /// Converts a writer of a batch whose first entry has this index.
  @usableFromInline
  init(_ writer: Writer, from first: LogIndex) {
    self.first = first + writer.first
    self.last = first + writer.last
    self.form = writer.form
    self.token = writer.token
  }
}

/// The writers whose commands were passed to the machine, in log order.
///
/// The machine's worker responds to them one by one. Only the thread that removes a writer responds
/// to it, so none is resumed twice, even when the core removes the writers of a hanging machine.
@usableFromInline
final class WriterQueue: Sendable {
  private struct State {
    var writers = Deque<IndexedWriter>()
    var isClosed = false
  }

  private let state = Guarded(State())
  /// The number of writers, which can be read without the lock.
  ///
  /// It is 0 on followers, and on a leader whose core applies the entries.
  private let count = Atomic<Int>(0)

  @usableFromInline
  init() {}

  /// Adds the writers of a batch whose first entry has this index; `false` if the queue is closed.
  @usableFromInline
  func add(_ writers: [Writer], from first: LogIndex) -> Bool {
    self.state.withLock { state in
      guard !state.isClosed else { return false }
      for writer in writers { state.writers.append(IndexedWriter(writer, from: first)) }
      self.count.store(state.writers.count, ordering: .releasing)
      return true
    }
  }

  /// The writer of the entry at this index, if there is one; it is removed with its last entry.
  @usableFromInline
  func writer(at index: LogIndex) -> IndexedWriter? {
    self.state.withLock { state in
      guard !state.writers.isEmpty, state.writers[0].first <= index else { return nil }
      guard state.writers[0].last == index else { return state.writers[0] }
      self.count.store(state.writers.count - 1, ordering: .releasing)
      return state.writers.removeFirst()
    }
  }

  /// Whether there is a writer for an entry up to this index.
  @usableFromInline
  func isAwaited(through index: LogIndex) -> Bool {
    guard self.count.load(ordering: .acquiring) > 0 else { return false }
    return self.state.withLock { !$0.writers.isEmpty && $0.writers[0].first <= index }
  }

  /// Removes the writers of entries from this index on, also those whose first entries are before
  /// it.
  @usableFromInline
  func takeAll(from index: LogIndex) -> [IndexedWriter] {
    self.state.withLock { state in
      let taken = Array(state.writers.drop { $0.last < index })
      for _ in taken { state.writers.removeLast() }
      self.count.store(state.writers.count, ordering: .releasing)
      return taken
    }
  }

  /// Removes all writers, and accepts no more.
  @usableFromInline
  func close() -> [IndexedWriter] {
    self.state.withLock { $0.isClosed = true }
    return self.takeAll(from: 0)
  }
}
