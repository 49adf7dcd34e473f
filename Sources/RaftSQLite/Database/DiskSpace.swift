#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency
import RaftFiles
import Synchronization

/// Lets the writes of committed entries outlast a full disk, which all replicas may meet at once.
final class DiskSpace: Sendable {
  /// What the database needs of the node that it belongs to.
  struct Node: Sendable {
    let ledger: DiskLedger
    /// Informs the node, and returns whether a write without space should be tried again.
    let handler: @Sendable (DiskEvent) -> Bool
  }

  /// `nil` until a node observes the disk.
  let node = Guarded<Node?>(nil)
  /// The free bytes, if they are known.
  let available: GuardedClosure<@Sendable () -> Int?>
  /// Returns how many of so many bytes a file beside the database can take, if that is known.
  let allocate: GuardedClosure<@Sendable (Int) -> Int?>
  /// Whether writes fail while ``available`` has less than a page, as on the simulated disk of a test.
  let isSimulated = Atomic(false)
  private let path: String

  init(of path: String) {
    self.path = path
    self.available = GuardedClosure {
      try? SystemFileSystem().availableBytes(at: FilePath.parent(of: path))
    }
    self.allocate = GuardedClosure { byteCount in
      let step: Int = max(byteCount / 8, 1)
      return try? SystemFileSystem().tryAllocating(byteCount, inStepsOf: step, at: path + "-trial")
    }
  }

  /// The bytes that a replica needs for so many changed pages: in its log, its parts, and its write-ahead log.
  static func cost(ofPages count: Int) -> Int { count * Page.size * 13 / 4 }

  var availableBytes: Int? { self.available.current() }
  var isTight: Bool { self.node.withLock { $0?.ledger.isTight == true } }
  /// The free space plus what is left of the reserve, as last measured.
  var slack: Int { self.node.withLock { $0?.ledger.slack ?? .max } }
  /// The pages after which a checkpoint must come, since it needs as much room again.
  var logPagesMax: Int { max(16, self.slack / 32 / Page.size) }
  /// Whether the next write must fail without being tried.
  var rejectsWrite: Bool {
    self.isSimulated.load(ordering: .relaxed) && self.availableBytes ?? .max < Page.size
  }

  /// Whether the database file can grow by so much, and leave room for writes in flight.
  func admits(growth: Int) -> Bool {
    guard growth > 0, let free = self.availableBytes else { return true }
    guard let ledger = self.node.withLock({ $0?.ledger }), ledger.reserveSize > 0 else {
      return free >= growth + 1 << 20
    }
    let found: DiskLedger.Measurements = ledger.measurements
    let needed: Int = growth + 2 * ledger.reserveOfLog - found.reservedForMachine
    guard !found.hasHiddenLimit else { return min(free, found.free) >= needed }
    guard free >= needed else { return false }
    // A checkpoint cannot stop halfway, so one that could use up the reserve must not meet a quota unawares.
    guard growth > ledger.reserveSize / 2, free >= growth + ledger.reserveSize,
      let allocated = self.allocate.current(growth), allocated < growth
    else { return true }
    ledger.update { measurements in
      measurements.hasHiddenLimit = true
      measurements.free = min(measurements.free, allocated)
    }
    return allocated >= needed
  }

  /// Looks at the disk after each MiB, since a short entry can change many pages.
  func noteWritten(_ count: Int) {
    let isDue: Bool = self.node.withLock {
      $0?.ledger.isMeasurementDue(afterWriting: count) == true
    }
    guard isDue, let node = self.node.withLock({ $0 }) else { return }
    // A checkpoint writes the pages once more.
    node.ledger.noteWritten(2 << 20)
    _ = node.handler(.written)
    // A host's databases are on the disk of its log.
    guard node.ledger.measurements.machineFree < DiskRoom.bytesMax, let free = self.availableBytes
    else { return }
    node.ledger.update { $0.machineFree = free }
  }

  /// Repeats a write for as long as it lacks space, and the node frees some or wants to wait; blocks.
  func retrying<Value>(while isFull: (Value) -> Bool, _ write: () -> Value) -> Value {
    var value = write()
    guard isFull(value), let handler = self.node.withLock({ $0?.handler }) else { return value }
    defer { _ = handler(.resumed) }
    for attempts in 0... {
      guard handler(.full(attempts: attempts)) else { break }
      if attempts >= DiskEvent.quickAttempts { sqlite3_sleep(50) }
      value = write()
      guard isFull(value) else { break }
    }
    return value
  }

  /// Repeats a write that does not go through SQLite for as long as it lacks space; blocks.
  func retrying(_ write: () throws -> Void) throws {
    try self.retrying { (result: Result<Void, any Error>) in
      guard case .failure(let error as FileError) = result else { return false }
      return error.code == .noSpace && [.open, .write].contains(error.operation)
    } _: {
      self.rejectsWrite ? .failure(FileError(.write, self.path, .noSpace)) : Result(catching: write)
    }.get()
  }
}
#endif
