import Raft
import RaftFiles

/// A listing of the files in one cluster's backup directory, with the tables of its newest files of
/// ends.
///
/// The names are only hints for where to look first. Their numbers may have restarted and their
/// clocks may have been wrong, so their order proves nothing about the entries.
struct ArchiveContents: Sendable {
  /// How many of each server's files `newest(among:)` selects by number, and how many by time.
  private static let newestCount: Int = 4

  /// The tables of the newest files of ends, by their paths.
  private(set) var ends: [String: Result<ArchiveTable, StorageError>] = [:]
  /// The files with entries, sorted by the times in their names.
  private(set) var logs: [ArchiveName] = []
  private(set) var bases: [ArchiveName] = []
  /// For each server, the files of ends with the latest time in their names.
  private(set) var lastEnds: [[ArchiveName]] = []
  /// The scheduled backups, sorted by the times in their names.
  private(set) var backups: [ScheduledBackup] = []
  /// Whether the scheduled backups are directories, as those of hosts are.
  private(set) var hasHostBackups: Bool = false
  /// For each server, the distinct times in the names of its files of entries and of ends, sorted.
  private(set) var roundTimes: [NodeID: [Int]] = [:]

  init(of directory: String, _ files: any FileSystem) throws {
    let logDirectory: String = ArchiveName.directory(beside: directory)
    // Read the ends before listing the entries, so that the listing includes every file that the
    // ends rely on, even while a server is still archiving.
    let texts: [String] = try files.listingUntilRead(logDirectory, choosing: Self.newestEnds) {
      try self.readEnds(at: FilePath.joining(logDirectory, $0), files)
    }
    let names: [ArchiveName] = texts.compactMap { ArchiveName($0) }
    var logs: Set<ArchiveName> = []
    for text in texts where Int(text) != nil {
      do {
        let inner = try ArchiveName.names(in: FilePath.joining(logDirectory, text), files)
        logs.formUnion(inner.compactMap { ArchiveName($0) }.filter { $0.kind == .log })
      } catch let error as FileError where error.code == .notFound {}
    }
    self.logs = logs.sorted { ($0.time, $0.number, $0.tag) < ($1.time, $1.number, $1.tag) }
    self.bases = names.filter { $0.kind == .base }
    self.lastEnds = Dictionary(grouping: names.filter { $0.kind == .end }, by: \.node).values.map {
      own in
      let last: Int? = own.map(\.time).max()
      return own.filter { $0.time == last }
    }
    let rounds: [ArchiveName] = self.logs + names.filter { $0.kind == .end }
    self.roundTimes = Dictionary(grouping: rounds, by: \.node).mapValues {
      Set($0.map(\.time)).sorted()
    }
    self.backups = try ScheduledBackup.all(in: directory, files).sorted {
      ($0.time, $0.number) < ($1.time, $1.number)
    }
    self.hasHostBackups = try self.backups.contains {
      try files.status(of: FilePath.joining(directory, $0.name))?.kind == .directory
    }
  }

  /// The range of the times in all names, in seconds since 1970, or `nil` if there are no files.
  var times: ClosedRange<Int>? {
    let all: [Int] =
      Array(self.roundTimes.values.joined()) + self.bases.map(\.time) + self.backups.map(\.time)
    guard let first = all.min(), let last = all.max() else { return nil }
    return first...last
  }

  /// Returns the last few names of each server by number, together with the last few by time.
  static func newest(among names: [ArchiveName]) -> Set<ArchiveName> {
    var newest: Set<ArchiveName> = []
    for own in Dictionary(grouping: names, by: \.node).values {
      let byNumber: [ArchiveName] = own.sorted { ($0.number, $0.time) < ($1.number, $1.time) }
      let byTime: [ArchiveName] = own.sorted { ($0.time, $0.number) < ($1.time, $1.number) }
      newest.formUnion(byNumber.suffix(Self.newestCount))
      newest.formUnion(byTime.suffix(Self.newestCount))
    }
    return newest
  }

  /// Selects the files of ends that are worth reading.
  ///
  /// A bucket may hold tens of thousands, and each one supersedes the server's previous one.
  private static func newestEnds(among texts: [String]) -> [String] {
    let ends: [ArchiveName] = texts.compactMap { ArchiveName($0) }.filter { $0.kind == .end }
    return Self.newest(among: ends).map(\.text)
  }

  /// Reads a file of ends, and stores its table or its error in `ends`.
  ///
  /// It throws only if the file is gone.
  private mutating func readEnds(at path: String, _ files: any FileSystem) throws {
    guard self.ends[path] == nil else { return }
    do {
      self.ends[path] = .success(try files.endTable(at: path))
    } catch let error as FileError where error.code != .notFound {
      self.ends[path] = .failure(StorageError(.io, "\(error)"))
    } catch let error as StorageError where error.kind != .missing {
      self.ends[path] = .failure(error)
    } catch {
      throw FileError(.read, path, .notFound)
    }
  }
}

extension FileSystem {
  /// Lists a directory and passes the chosen names to `body`, repeating both if a file has
  /// disappeared.
  ///
  /// `body` reports a missing file by throwing `notFound`, and may get a name more than once. A
  /// network file system may keep listing a deleted file, so such a name is ignored from then on.
  ///
  /// - Returns: The last listing, without the names that were found missing.
  func listingUntilRead(
    _ directory: String, choosing choose: ([String]) -> [String] = { $0 },
    _ body: (String) throws -> Void
  ) throws -> [String] {
    var names: [String] = []
    var gone: Set<String> = []
    for _ in 0..<10 {
      let formerCount: Int = gone.count
      names = try ArchiveName.names(in: directory, self).filter { !gone.contains($0) }
      for name in choose(names) {
        do {
          try body(name)
        } catch let error as FileError where error.code == .notFound {
          gone.insert(name)
        }
      }
      if gone.count == formerCount { break }
    }
    return names.filter { !gone.contains($0) }
  }
}
