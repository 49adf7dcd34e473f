import Raft
import RaftCluster
import RaftConcurrency

/// The backups that clients are pulling from a server; each keeps a snapshot and one piece.
final class BackupTransfers: Sendable {
  static let countMax = 4
  /// How long a read waits for the snapshot, so that no call outlasts a client's timeout.
  private static let timeout = Duration.milliseconds(500)

  private final class Transfer: Sendable {
    struct State {
      /// `nil` until the snapshot is ready, and during a read.
      var source: BackupSource?
      var last: (offset: UInt64, bytes: [UInt8]) = (0, [])
      var failure: ClusterError?
      var usedAt: Instant
    }

    let state: Guarded<State>
    let prepared = Promise<Void>()
    let ended = Promise<Void>()

    init(at time: Instant) { self.state = Guarded(State(usedAt: time)) }
  }

  /// After how long without a request a transfer ends; after a twentieth of that, it makes room for
  /// another.
  private let idleTimeout: Duration
  private let clock: any NodeClock
  private let open = Guarded<[UInt64: Transfer]>([:])

  init(idleTimeout: Duration = .seconds(60), clock: any NodeClock = SystemClock()) {
    (self.idleTimeout, self.clock) = (idleTimeout, clock)
  }

  var count: Int { self.open.withLock { $0.count } }

  /// Opens a transfer, which lasts at most until `stopped` is kept.
  func begin(
    until stopped: Promise<Void>,
    _ prepare: @escaping @Sendable () async throws(ClusterError) -> BackupSource
  ) throws(ClusterError) -> UInt64 {
    let now = self.clock.now()
    let (id, transfer) = (UInt64.random(in: 0 ... .max), Transfer(at: now))
    try self.open.withLock { (open) throws(ClusterError) in
      // A client that was interrupted must not keep others out.
      if open.count >= Self.countMax, case let limit = self.idleTimeout / 20,
        let idle = open.first(where: { $0.value.state.withLock { $0.usedAt + limit < now } })
      {
        open.removeValue(forKey: idle.key)?.ended.fulfill(())
      }
      guard open.count < Self.countMax else {
        throw ClusterError(.overloaded, "the server is already sending \(Self.countMax) backups")
      }
      open[id] = transfer
    }
    let preparation = Task(executorPreference: self.clock.taskExecutor) {
      do throws(ClusterError) {
        let source = try await prepare()
        transfer.state.withLock { $0.source = source }
      } catch {
        transfer.state.withLock { $0.failure = error }
      }
      transfer.prepared.fulfill(())
    }
    Task(executorPreference: self.clock.taskExecutor) {
      _ = await stopped.race { await self.waitForEnd(of: transfer) }
      preparation.cancel()
      self.end(id)
    }
    return id
  }

  private func waitForEnd(of transfer: Transfer) async {
    while !Task.isCancelled {
      let rest = transfer.state.withLock { $0.usedAt } + self.idleTimeout - self.clock.now()
      guard rest > .zero, await transfer.ended.value(within: rest, on: self.clock) == nil else {
        return
      }
    }
  }

  func read(_ id: UInt64, at offset: UInt64) async throws(ClusterError) -> Backup.Response {
    guard let transfer = self.open.withLock({ $0[id] }) else {
      throw ClusterError(.unavailable, "the backup has expired, or the server has restarted")
    }
    transfer.state.withLock { $0.usedAt = self.clock.now() }
    if transfer.prepared.current == nil {
      _ = await transfer.prepared.value(within: Self.timeout, on: self.clock)
    }
    let (taken, last, failure) = transfer.state.withLock { ($0.source.take(), $0.last, $0.failure) }
    if let failure { throw failure }
    guard var source = taken else {
      // A retry may overtake the read that it repeats.
      if transfer.prepared.current != nil {
        _ = await transfer.ended.value(within: .milliseconds(10), on: self.clock)
      }
      return .pending
    }
    var piece = last
    defer { transfer.state.withLock { [source, piece] in ($0.source, $0.last) = (source, piece) } }
    if offset == last.offset + UInt64(last.bytes.count) {
      do { piece = (offset, try await source.next()) } catch {
        let failure = ClusterError(.unavailable, "the snapshot cannot be read: \(error)")
        transfer.state.withLock { $0.failure = failure }
        throw failure
      }
    }
    guard offset == piece.offset else {
      throw ClusterError(.invalid, "a backup must be read in order")
    }
    return .piece(piece.bytes, total: source.byteCount)
  }

  func end(_ id: UInt64) {
    self.open.withLock { $0.removeValue(forKey: id) }?.ended.fulfill(())
  }
}
