import Raft
import RaftFiles

/// The names of the files in one cluster's directory, which say only where to look first.
///
/// Numbers may have restarted, and clocks may have been wrong, so the order of names proves nothing.
struct ArchiveContents: Sendable {
  /// How many of the last files of a kind are read for each server, in each order.
  private static let newestCount: Int = 4

  /// The tables of the newest files of ends, by their paths.
  private(set) var ends: [String: Result<ArchiveTable, StorageError>] = [:]
  /// The files with entries, by the times in their names.
  private(set) var logs: [ArchiveName] = []
  private(set) var bases: [ArchiveName] = []
  /// By the times in their names.
  private(set) var backups: [ScheduledBackup] = []
  /// Whether the scheduled backups are directories, as those of hosts are.
  private(set) var hasHostBackups: Bool = false
  /// For each server, the times in the names of its files of entries and of ends, sorted and each once.
  private(set) var roundTimes: [NodeID: [Int]] = [:]

  init(of directory: String, _ files: any FileSystem) throws {
    let logDirectory: String = ArchiveName.directory(beside: directory)
    // The ends come first, so that they name no entry in a file that is not listed.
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

  /// From the earliest to the latest time in any name; `nil` without files.
  var times: ClosedRange<Int>? {
    let all: [Int] =
      Array(self.roundTimes.values.joined()) + self.bases.map(\.time) + self.backups.map(\.time)
    guard let first = all.min(), let last = all.max() else { return nil }
    return first...last
  }

  /// The last few names of each server by their numbers, and the last few by their times.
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

  /// A bucket has tens of thousands of files of ends, and each repeats what the one before it says.
  private static func newestEnds(among texts: [String]) -> [String] {
    let ends: [ArchiveName] = texts.compactMap { ArchiveName($0) }.filter { $0.kind == .end }
    return Self.newest(among: ends).map(\.text)
  }

  /// Throws only if the file is gone.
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
  /// Passes the chosen names of a directory to the body, and lists it again if a file was replaced meanwhile.
  ///
  /// A network file system may go on listing a file that is gone, so such a name is left out from then on.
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
