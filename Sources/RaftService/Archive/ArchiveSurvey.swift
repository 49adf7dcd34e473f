import Raft
import RaftFiles

/// The state of the backup directory at the start of a round of the ``LogArchiver``.
///
/// The survey does not list the subdirectories with entries, so its cost does not grow with the
/// size of the archive.
struct ArchiveSurvey: Sendable {
  /// The number of the newest scheduled backup that is known.
  let number: Int
  /// The complete backups in the directory, oldest first.
  let completeBackups: [ScheduledBackup]
  /// Whether a backup is being written, or a crash has left a partial one.
  let hasUnfinishedBackup: Bool
  /// The files of ends; with an upload, only those of this server.
  let files: EndFiles
  /// This server's upload records, or `nil` if the schedule has no upload.
  let records: UploadRecords.Listing?

  /// Reads the directory, and removes the unfinished files of this server.
  ///
  /// - Parameters:
  ///   - known: Files that need not be read again, since they never change.
  ///   - keepsBases: Whether unfinished bases are still being written.
  init(
    of directory: BackupDirectory, known: EndFiles, keepsBases: Bool, _ files: any FileSystem
  ) throws {
    try directory.prepare(withLogs: true, files)
    let names: [String] = try ArchiveName.names(in: directory.logs, files)
    for text in names where text.hasSuffix(".partial") {
      guard let name = ArchiveName(draft: text), name.node == directory.node,
        name.kind != .base || !keepsBases
      else { continue }
      try? files.remove(FilePath.joining(directory.logs, text))
    }
    let backupNames: [String] = try ArchiveName.names(in: directory.path, files)
    let backups: [ScheduledBackup] = backupNames.compactMap(ScheduledBackup.init).sorted()
    self.files = try Self.readEnds(among: names, in: directory, known: known, files)
    self.records = try directory.records?.read(files)
    self.number = (backups + (self.records?.uploadedBackups ?? [])).map(\.number).max() ?? 0
    self.completeBackups = backups.filter(\.isComplete)
    self.hasUnfinishedBackup = backupNames.contains { $0.hasSuffix(".partial") }
  }

  /// The files of ends from which archiving may continue.
  ///
  /// With an upload, a file without a record is left out. The entries that it describes were never
  /// uploaded, and never will be.
  var usableFiles: EndFiles {
    guard let records else { return self.files }
    return self.files.including(records.uploadedEnds + [records.pendingEnd].compactMap(\.self))
  }

  /// Reads the tables of the files of ends, and deletes this server's own corrupt ones.
  private static func readEnds(
    among names: [String], in directory: BackupDirectory, known: EndFiles, _ files: any FileSystem
  ) throws -> EndFiles {
    var names: [String] = names
    var tables: EndFiles = [:]
    // Another server may replace its file after the listing. A cached listing may go on showing the
    // old one.
    for _ in 0..<3 {
      var hasMissedFile: Bool = false
      for text in names where text.hasSuffix(".end") {
        guard let name = ArchiveName(text), tables[name] == nil,
          directory.records == nil || name.node == directory.node
        else { continue }
        let path: String = name.path(in: directory.logs)
        do { tables[name] = try known[name] ?? files.archiveTable(at: path) } catch is StorageError
        {
          // A lost file of ends only means that entries are archived again, or get a new base.
          if name.node == directory.node { try files.remove(path) }
        } catch let error as FileError where error.code == .notFound {
          hasMissedFile = true
        }
      }
      guard hasMissedFile else { break }
      names = try ArchiveName.names(in: directory.logs, files)
    }
    return tables
  }
}
