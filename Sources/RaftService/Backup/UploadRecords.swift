import Raft
import RaftConcurrency
import RaftFiles

/// Remembers across restarts which files a server must still upload, and which it has uploaded.
///
/// The presence of a file in the backup directory says nothing about its upload: it may be waiting
/// for one, or date from before the schedule had one. Each server therefore keeps empty marker
/// files in `CLUSTER/uploads/nodeID`, named after the files that they describe. Being empty, they
/// need no data blocks on a full volume.
///
/// The record for a file of ends is written after the records for the entries that it describes. An
/// uploader that handles the pending entries first thus never uploads an end that promises more
/// than is uploaded.
final class UploadRecords: Sendable {
  /// The contents of the records at one time.
  struct Listing: Sendable {
    /// The files of entries that wait for their upload, oldest first.
    var pendingLogs: [ArchiveName] = []
    /// The newest file of ends if it waits for its upload; it supersedes any that waited before.
    var pendingEnd: ArchiveName?
    /// The last uploaded file of ends, and its baseline.
    var uploadedEnds: [ArchiveName] = []
    /// The newest complete backup that any server is known to have uploaded.
    var uploadedBackups: [ScheduledBackup] = []
  }

  private static let pending: String = ".pending"
  private static let done: String = ".done"

  private let directory: String
  /// Keeps a listing from missing both the old and the new record during a change.
  ///
  /// It is held during file operations, so only the threads of the volume may take it.
  private let lock = Guarded<Bool>(false)

  /// Creates the records of one server within `backups`, the directory of its cluster.
  init(in backups: String, of node: NodeID) {
    self.directory = FilePath.joining(backups, "uploads/node\(node.rawValue)")
  }

  /// The servers that have records in the directory of a cluster's backups.
  static func nodes(in backups: String, _ files: any FileSystem) throws -> [NodeID] {
    try ArchiveName.names(in: FilePath.joining(backups, "uploads"), files).compactMap { name in
      UInt64(name.trimmingPrefix("node")).map { NodeID($0) }
    }
  }

  /// Creates the directory of the records, in that of the cluster.
  func prepare(_ files: any FileSystem) throws {
    guard files.lacks(self.directory) else { return }
    try files.createSharedDirectory(FilePath.parent(of: self.directory))
    try files.createSharedDirectory(self.directory)
  }

  func read(_ files: any FileSystem) throws -> Listing {
    try self.lock.withLock { _ in try self.list(files) }
  }

  /// Notes the finished files of a round of the archiver.
  func notePending(log: ArchiveName?, end: ArchiveName, _ files: any FileSystem) throws {
    try self.lock.withLock { _ in
      if let log { try self.create(log.text + Self.pending, files) }
      guard let former = try self.list(files).pendingEnd else {
        return try self.create(end.text + Self.pending, files)
      }
      try files.rename(self.path(former, Self.pending), to: self.path(end, Self.pending))
    }
  }

  /// Notes the upload of a file with entries; after a power cut it may be uploaded again.
  func noteUploaded(log: ArchiveName, _ files: any FileSystem) throws {
    try self.lock.withLock { _ in try files.removeIfPresent(self.path(log, Self.pending)) }
  }

  /// Notes the upload of a file of ends and its baseline, and forgets earlier ones.
  func noteUploaded(ends: [ArchiveName], _ files: any FileSystem) throws {
    try self.lock.withLock { _ in
      let former: [ArchiveName] = try self.list(files).uploadedEnds
      for end in ends where !former.contains(end) { try self.create(end.text + Self.done, files) }
      for end in ends { try files.removeIfPresent(self.path(end, Self.pending)) }
      for end in former where !ends.contains(end) { try files.remove(self.path(end, Self.done)) }
    }
  }

  /// Notes the newest uploaded backup, and forgets earlier ones.
  func noteUploaded(backup: ScheduledBackup, _ files: any FileSystem) throws {
    try self.lock.withLock { _ in
      let former: [ScheduledBackup] = try self.list(files).uploadedBackups
      if !former.contains(backup) { try self.create(backup.name + Self.done, files) }
      for other in former where other != backup {
        try files.remove(FilePath.joining(self.directory, other.name + Self.done))
      }
    }
  }

  /// Drops the records of pending files that were deleted, after dropping the pending end that
  /// relies on them.
  ///
  /// The archive then continues from the last uploaded end. No round of the archiver may run
  /// meanwhile.
  func forgetMissingFiles(in logs: String, _ files: any FileSystem) throws {
    try self.lock.withLock { _ in
      let listing: Listing = try self.list(files)
      let missing: [ArchiveName] = listing.pendingLogs.filter { files.lacks($0.path(in: logs)) }
      guard !missing.isEmpty else { return }
      if let end = listing.pendingEnd {
        try files.remove(self.path(end, Self.pending))
        try files.syncDirectory(self.directory)
      }
      for log in missing { try files.remove(self.path(log, Self.pending)) }
    }
  }

  private func path(_ name: ArchiveName, _ suffix: String) -> String {
    FilePath.joining(self.directory, name.text + suffix)
  }

  private func create(_ name: String, _ files: any FileSystem) throws {
    try files.open(FilePath.joining(self.directory, name), .createIfMissing).close()
    try files.syncDirectory(self.directory)
  }

  private func list(_ files: any FileSystem) throws -> Listing {
    var listing = Listing()
    for record in try ArchiveName.names(in: self.directory, files) {
      if record.hasSuffix(Self.pending),
        let name = ArchiveName(String(record.dropLast(Self.pending.count)))
      {
        if name.kind == .end { listing.pendingEnd = name } else { listing.pendingLogs.append(name) }
      } else if record.hasSuffix(Self.done) {
        let text = String(record.dropLast(Self.done.count))
        if let end = ArchiveName(text) { listing.uploadedEnds.append(end) }
        if let backup = ScheduledBackup(text) { listing.uploadedBackups.append(backup) }
      }
    }
    return listing
  }
}

extension FileSystem {
  /// Removes a file that another task or server may have removed already.
  func removeIfPresent(_ path: String) throws(FileError) {
    do { try self.remove(path) } catch {
      guard error.code == .notFound else { throw error }
    }
  }
}
