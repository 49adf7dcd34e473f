import Foundation
import Raft
import RaftStoreCoding
import Synchronization

/// A log store with its entries in memory, and its writes in numbered files.
///
/// A write changes the content in memory at once, so it is readable when its call returns. The directory's
/// queue then stores all writes that wait as the next file, which keeps them in order. After a purge, that
/// file has the whole content instead, and the earlier files are removed.
final class DiskLog: ProblemStore {
  private struct State {
    var content = LogContent()
    /// The writes that are in no file yet, and the completion of the newest.
    var waiting: [LogWrite] = []
    var completion: IOCompletion?
    var nextNumber: Int = 0
    /// The first failure, after which nothing is stored.
    var failure: StorageError?
  }

  private let directory: Directory
  private let state = Mutex(State())

  init(in directory: Directory) { self.directory = directory }

  func load() async throws(StorageError) -> StoredLog {
    try await self.directory.onQueue { () throws(StorageError) in
      let newest: Int? = try self.fileNumbers().max()
      var content = LogContent()
      if let newest {
        for write in try self.writes(through: newest) { try content.apply(write) }
      } else {
        try self.directory.write(content.writes, to: "0")
      }
      self.state.withLock { $0 = State(content: content, nextNumber: (newest ?? 0) + 1) }
      return content.stored
    }
  }

  func close() async {
    try? await self.directory.onQueue { self.flush() }
  }

  // MARK: Writing

  func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.add(.adopt(cluster), completion)
    return .pending
  }

  func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.add(.save(vote), completion)
    return .pending
  }

  func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.add(.append(Data(entries.encoded())), completion)
    return .pending
  }

  func truncate(after last: LogID?) { self.add(.truncate(after: last), nil) }

  func purge(through logID: LogID) { self.add(.purge(through: logID), nil) }

  func note(committed: LogID) { self.add(.note(committed: committed), nil) }

  private func add(_ write: LogWrite, _ completion: IOCompletion?) {
    self.state.withLock { state in
      do throws(StorageError) {
        try state.content.apply(write)
      } catch {
        state.failure = state.failure ?? error
      }
      state.waiting.append(write)
      state.completion = completion ?? state.completion
    }
    // A write without a completion needs no sync of its own, and is stored with the next one.
    if completion != nil { self.directory.queue.async { self.flush() } }
  }

  /// Stores the writes that wait, and reports the newest of them; it runs on the queue.
  private func flush() {
    let batch: State = self.state.withLock { state in
      let batch: State = state
      state.waiting = []
      state.completion = nil
      if !batch.waiting.isEmpty { state.nextNumber += 1 }
      return batch
    }
    guard !batch.waiting.isEmpty else { return }
    do throws(StorageError) {
      if let failure = batch.failure { throw failure }
      try self.store(batch)
      batch.completion?.flushed()
    } catch {
      self.state.withLock { $0.failure = error }
      batch.completion?.failed(error)
    }
  }

  private func store(_ batch: State) throws(StorageError) {
    let hasPurge: Bool = batch.waiting.contains { if case .purge = $0 { true } else { false } }
    try self.directory.write(
      hasPurge ? batch.content.writes : batch.waiting, to: "\(batch.nextNumber)")
    guard hasPurge else { return }
    for number in try self.fileNumbers() where number < batch.nextNumber {
      try self.directory.remove("\(number)")
    }
  }

  // MARK: Reading

  func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) throws(StorageError) -> [EntrySlice] {
    try self.state.withLock { (state) throws(StorageError) in
      try state.content.entries.entries(from: first, through: last, byteLimit: byteLimit)
    }
  }

  private func fileNumbers() throws(StorageError) -> [Int] {
    try self.directory.names().compactMap { Int($0) }
  }

  /// The writes in this file and those before it, back to the last one with the whole content.
  private func writes(through newest: Int) throws(StorageError) -> [LogWrite] {
    var files: [[LogWrite]] = []
    while let writes: [LogWrite] = try self.directory.read("\(newest - files.count)") {
      files.append(writes)
      if case .begin? = writes.first { return files.reversed().flatMap(\.self) }
    }
    throw StorageError(.corrupted, "the file \(newest - files.count) of the log is missing")
  }

  // MARK: Problems

  func loadProblems() async throws(StorageError) -> [UInt8] {
    try await self.directory.onQueue { () throws(StorageError) in
      try self.directory.read("problems") ?? []
    }
  }

  func saveProblems(_ bytes: [UInt8]) async throws(StorageError) {
    try await self.directory.onQueue { () throws(StorageError) in
      try self.directory.write(bytes, to: "problems")
    }
  }
}
