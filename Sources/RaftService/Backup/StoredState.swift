package import Raft
import RaftCluster
import RaftFileStore
import RaftFiles
import RaftSessions

/// The state machine's own bytes in a snapshot, for programs that do not know the machine's type.
package struct StoredState: @unchecked Sendable {
  /// The bytes, without locks, idempotency keys and sessions.
  package let content: PayloadReader
  /// The last entry whose effect the state has.
  package let index: LogIndex
  /// How many later entries the log is known to have.
  package private(set) var laterCount = 0

  private static let inSQLite = ClusterError(
    .unsupported,
    "the state is a SQLite database: 'raftctl backup extract' writes it to a file for sqlite3")

  private init(_ meta: SnapshotMeta, _ snapshot: any SnapshotReader) async throws {
    let content = try await PiecewiseReader(ServiceState.read(from: meta, snapshot).rest)
    try await content.readSessions()
    // A state in another format may be larger than the memory.
    if try await content.peek(15) == Array("SQLite format 3".utf8) { throw Self.inSQLite }
    let isValue = try await content.peek(1) == [ItemLayout.version]
    self.content = isValue ? try await content.readToEnd() : PayloadReader([])
    self.index = meta.lastLogID.index
  }

  /// Reads a backup, or the newest intact snapshot in the directory of a stopped server.
  ///
  /// - Throws: `StorageError`; `ClusterError` if there is no such state.
  package static func read(_ path: String, group: String?) async throws -> StoredState {
    if try await Self.has(HostBackupInfo.fileName, in: path) {
      guard let group else { throw Self.noGroup(path) }
      guard try await HostBackupInfo.read(path).groups.contains(where: { $0.name == group }) else {
        throw ClusterError(.notFound, "\(path) has no group '\(group)'")
      }
      return try await Self.read(backup: HostBackupInfo.file(of: group, in: path))
    }
    if try await Self.has("groups", in: path), try await Self.has("directory", in: path) {
      throw ClusterError(
        .unsupported, "\(path) is the directory of a host: ask a running host, or read a backup")
    }
    guard group == nil else { throw Self.noHost(path) }
    guard await HostBackupInfo.isDirectory(path) else { return try await Self.read(backup: path) }
    return try await Self.read(directory: path)
  }

  private static func has(_ name: String, in path: String) async throws -> Bool {
    guard await HostBackupInfo.isDirectory(path) else { return false }
    return try await BackupVolume.of(path).run {
      try $0.status(of: FilePath.joining(path, name)) != nil
    }
  }

  private static func read(backup path: String) async throws -> StoredState {
    let backup = try await BackupFile(verifying: path)
    return try await StoredState(backup.meta, backup.read())
  }

  private static func read(directory: String) async throws -> StoredState {
    let view = try FileStoreView.open(directory: directory)
    defer { view.close() }
    let snapshots = try view.snapshots(.everything)
    guard let snapshot = snapshots.last(where: { $0.meta != nil && $0.damage == nil }),
      let meta = snapshot.meta, meta.form == .data
    else {
      if try await Self.has("state.sqlite", in: directory) {
        throw ClusterError(
          .unsupported, "the state is a SQLite database: open a copy of \(directory) with sqlite3")
      }
      if let corruption = snapshots.last?.damage { throw StorageError(.corrupted, "\(corruption)") }
      throw ClusterError(
        .notFound,
        "\(directory) has no snapshot with a state, and only the application can apply its log: "
          + "ask a running server, or see the commands with 'raftctl log dump'")
    }
    var state = try await StoredState(meta, snapshot.read())
    state.laterCount = max(0, state.index.next.distance(to: view.log.last.nextIndex))
    return state
  }

  /// Downloads the state of a running server, or of a host's group, through a backup at this path.
  package static func download(
    from client: OperatorClient, group: String?, consistency: ReadConsistency, to path: String
  ) async throws -> StoredState {
    let isHost = try await client.groups(limit: 0) != nil
    guard let group else {
      guard !isHost else { throw Self.noGroup(client.address) }
      return try await Self.download(consistency, to: path) {
        try await client.call(.backup, $0, within: client.timeout)
      }
    }
    guard isHost else { throw Self.noHost(client.address) }
    guard let location = try await client.hostClient.locate(group) else {
      throw ClusterError(.notFound, "\(client.address) knows no group '\(group)'")
    }
    return try await Self.download(consistency, to: path) {
      try await client.hostClient.download($0, of: location.number, at: location.servers[0])
    }
  }

  private static func download(
    _ consistency: ReadConsistency, to path: String, call: ([UInt8]) async throws -> [UInt8]
  ) async throws -> StoredState {
    var hasHeader = false
    let info = try await Backup.download(to: path, consistency: consistency) { request in
      let response = try await call(request)
      guard !hasHeader, case .piece(let bytes, _)? = try? response.decoded(as: Backup.Response.self)
      else { return response }
      hasHeader = true
      // Otherwise a large database would be downloaded in vain.
      let header = try? BackupHeader(Array(bytes.prefix(BackupHeader.size)))
      if header?.machine.hasPrefix("SQLiteMachine<") == true { throw Self.inSQLite }
      return response
    }
    var state = try await Self.read(backup: path)
    state.laterCount = info.unappliedCount ?? 0
    return state
  }

  private static func noGroup(_ source: String) -> ClusterError {
    ClusterError(.invalid, "\(source) has the groups of a host: name one with --group")
  }

  private static func noHost(_ source: String) -> ClusterError {
    ClusterError(.invalid, "\(source) has a single state: leave out --group")
  }
}
