internal import Raft

/// The stores of one case, used like a node uses them, with a model of their expected content.
final class StoreFixture {
  /// The present log store.
  private(set) var log: any LogStore
  /// The present snapshot store.
  private(set) var snapshots: any SnapshotStore
  /// The result of the last `load`.
  private(set) var loaded: StoredLog
  /// The expected content of the log store.
  var model: LogModel {
    didSet { self.past?.changed(to: self.model) }
  }
  /// The leadership of the next entries.
  var leader = LeaderID(term: 1, node: 1)

  private(set) var completions = CompletionRecorder()
  /// What a power cut would have left at each point; set by ``cutEverywhere()``.
  var past: PowerCutRecord?
  let device: StoreDevice
  /// How long a store may take to report; `nil` for no limit.
  let limit: Duration?
  /// Of how many power cuts or corrupt bytes one is examined.
  var examinedOneIn = 1
  private let opening: () async throws -> StorePair
  private let askingAnother: () async throws -> StoredLog
  private var isOpen = true

  /// Opens the stores and loads the log.
  init(
    waitingAtMost limit: Duration?, device: StoreDevice,
    opening: @escaping () async throws -> StorePair,
    askingAnother: @escaping () async throws -> StoredLog
  ) async throws {
    self.limit = limit
    self.device = device
    self.opening = opening
    self.askingAnother = askingAnother
    let pair = try await opening()
    self.log = pair.log
    self.snapshots = pair.snapshots
    self.loaded = try await pair.log.load()
    self.model = LogModel(self.loaded)
  }

  /// The result of `load` of a new store at another location.
  func loadedElsewhere() async throws -> StoredLog {
    try await self.askingAnother()
  }

  /// Waits until all writes so far are durable.
  func settle() async throws {
    try await self.completions.expectDurable(within: self.limit)
  }

  /// Waits until the store reports a failure; no write after `last` may be durable.
  ///
  /// Later writes are recorded separately.
  func settleAsFailed(durableAtMost last: UInt64) async throws {
    try await self.completions.expectFailure(durableAtMost: last, within: self.limit)
    self.completions = CompletionRecorder(after: self.completions.issued)
  }

  /// Closes the log store; does nothing if it is closed.
  func close() async {
    guard self.isOpen else { return }
    self.isOpen = false
    await self.log.close()
  }

  /// Closes the stores, opens them again, and expects the same content.
  func reopen() async throws {
    try await self.openAgain()
    self.loaded = try await self.log.load()
    try self.model.expectSame(self.loaded)
    self.model.adopt(watermarkOf: self.loaded)
    try await self.expectOutline()
    try await self.expectContents()
  }

  /// Closes the stores, opens them again, and runs a node's recovery on them.
  func recover() async throws -> Recovery {
    try await self.openAgain()
    return try await Recovery(logStore: self.log, snapshotStore: self.snapshots)
  }

  /// Closes the stores and opens them again, without loading the log.
  func openAgain() async throws {
    await self.close()
    try await self.settle()
    try await self.openAnew()
  }

  /// Opens the stores after a failure, and loads the log.
  func openAfterFailure() async throws {
    await self.close()
    try await self.openAnew()
    self.loaded = try await self.log.load()
  }

  private func openAnew() async throws {
    let pair = try await self.opening()
    self.log = pair.log
    self.snapshots = pair.snapshots
    self.isOpen = true
  }
}
