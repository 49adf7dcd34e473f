#if SQLite
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftSQLite

/// A machine in a temporary directory, driven as a node would.
final class Replica: @unchecked Sendable {
  private final class Collector: SnapshotWriter {
    let bytes = Guarded<[UInt8]>([])

    func write(_ bytes: [UInt8]) { self.bytes.withLock { $0 += bytes } }
    func commit() throws(StorageError) -> any StoredSnapshot { throw .storeClosed }
    func abandon() {}
  }

  /// 2001-09-09 01:46:40 UTC.
  static let time = Timestamp(nanoseconds: 1_000_000_000_000_000_000)
  private static let logger = NodeLogger { _ in }

  let directory: TemporaryDirectory
  private(set) var machine: SQLMachine
  private(set) var index: UInt64 = 0
  /// The version of the machine in force.
  var version = 1
  var position: LogID { LogID(term: 1, node: 1, index: LogIndex(self.index)) }

  init() throws {
    self.directory = try TemporaryDirectory(prefix: "raft-sqlite-tests-")
    self.machine = SQLMachine(in: self.directory.path, logger: Self.logger)
    self.machine.store.observeFailures { _ in }
    _ = try self.machine.recover()
  }

  deinit {
    self.machine.store.close()
    self.directory.remove()
  }

  func apply(_ command: SQLCommand) throws -> SQLiteResponse<[SQLResult]> {
    self.index += 1
    var writer = PayloadWriter()
    SQLMachine.encode(command, into: &writer)
    return try self.machine.apply(
      SQLMachine.decode(PayloadReader(writer.bytes)),
      in: ApplyContext(logID: self.position, timestamp: Self.time, version: self.version))
  }

  @discardableResult
  func run(_ sql: SQL, workLimit: Int = 100_000_000) throws -> SQLResult {
    try self.apply(SQLCommand([sql], workLimit: workLimit)).get()[0]
  }

  /// The error of a command; `nil` if it succeeds.
  func error(_ sql: SQL, workLimit: Int = 100_000_000) throws -> SQLiteError? {
    guard case .failure(let error) = try self.apply(SQLCommand([sql], workLimit: workLimit)) else {
      return nil
    }
    return error
  }

  func apply(part: [UInt8]) throws {
    self.index += 1
    let context = ApplyContext(logID: self.position, timestamp: Self.time)
    try self.machine.changes?.apply(PayloadReader(part), in: context)
  }

  func commit() throws { try self.machine.store.commit(through: self.position, notes: []) }

  func query<Row: Decodable & Sendable>(_ sql: SQL, as type: Row.Type) async throws -> [Row] {
    try self.commit()
    return try await self.machine.store.query(within: .seconds(100)) { try $0.query(sql, as: type) }
  }

  /// Closes the database, and opens it again.
  @discardableResult
  func reopen(meanwhile: () throws -> Void = {}) throws -> LogID? {
    self.machine.store.close()
    try meanwhile()
    self.machine = SQLMachine(in: self.directory.path, logger: Self.logger)
    self.machine.store.observeFailures { _ in }
    let position = try self.machine.recover()
    self.index = position?.index.rawValue ?? self.index
    return position
  }

  /// Another replica with these files, as a crash of the process would leave them.
  func crashed() throws -> Replica {
    let files = SystemFileSystem()
    // At once, since a timer soon writes the pages that are in memory.
    let contents = try files.names(in: self.directory.path).filter { !$0.hasSuffix("-shm") }.map {
      ($0, try files.readFile(at: "\(self.directory.path)/\($0)"))
    }
    let copy = try Replica()
    try copy.reopen {
      for name in try files.names(in: copy.directory.path) {
        try files.remove("\(copy.directory.path)/\(name)")
      }
      for (name, content) in contents {
        try files.replaceFile(at: "\(copy.directory.path)/\(name)", with: content)
      }
    }
    return copy
  }

  static func content(of state: any FrozenState) async throws -> [UInt8] {
    let collector = Collector()
    try await state.write(to: SnapshotSink(collector))
    return collector.bytes.withLock { $0 }
  }

  func restore(_ content: [UInt8], at position: LogID) async throws {
    try await self.machine.restore(
      from: SnapshotMeta(lastLogID: position, membership: .none),
      reading: PieceReader(content, size: 10_000))
    self.index = position.index.rawValue
  }
}
#endif
