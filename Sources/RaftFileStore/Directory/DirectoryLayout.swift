internal import RaftFiles

/// The paths of the files in a store's directory.
///
/// ```
/// LOCK                             held by the process that has the store open
/// IDENTITY                         node, incarnation and cluster of the data
/// PROBLEMS                         what the node knows to be wrong with the data, if anything
/// RESERVE                          reserved space for a full disk
/// log/00000000000000000001.log     segments of the write-ahead log, by number
/// log/00000000000000000001.spare   a former segment, to be overwritten
/// snapshots/…0001.snapshot         complete snapshots, in the order they were made
/// ```
/// The suffix ".new" marks an unfinished file, which the next start removes. Log and snapshots have
/// separate directories because a failed sync of a directory also affects all other unsynced
/// changes in it.
struct DirectoryLayout: Sendable {
  /// The store's directory.
  let root: String
  /// In a shared store: the name of the replica whose snapshots are meant.
  var replica: String?

  /// The lock file.
  var lock: String { FilePath.joining(self.root, "LOCK") }
  /// The identity file.
  var identity: String { FilePath.joining(self.root, "IDENTITY") }
  /// The file that reserves space for a full disk.
  var reserve: String { FilePath.joining(self.root, "RESERVE") }
  /// The directory of the log.
  var log: String { FilePath.joining(self.root, "log") }
  /// The directory of the snapshots.
  var snapshots: String {
    FilePath.joining(self.root, self.replica.map { "snapshots/\($0)" } ?? "snapshots")
  }

  /// The path of a segment of the log.
  func segment(_ number: UInt64) -> String {
    FilePath.joining(self.log, Self.digits(number) + ".log")
  }

  /// The path of a spare that was the segment of this number.
  func spare(_ number: UInt64) -> String {
    FilePath.joining(self.log, Self.digits(number) + ".spare")
  }

  /// The path of a snapshot.
  func snapshot(_ number: UInt64) -> String {
    FilePath.joining(self.snapshots, Self.digits(number) + ".snapshot")
  }

  /// The name of a file while it is being written.
  static func unfinished(_ path: String) -> String {
    path + ".new"
  }

  /// Whether this is the name of an unfinished file.
  static func isUnfinished(_ name: String) -> Bool {
    name.hasSuffix(".new")
  }

  /// Whether this is the name of a spare.
  static func isSpare(_ name: String) -> Bool {
    self.number(name, suffix: ".spare") != nil
  }

  /// The number in the name of a segment; `nil` for other names.
  static func segmentNumber(_ name: String) -> UInt64? {
    self.number(name, suffix: ".log")
  }

  /// The number in the name of a snapshot; `nil` for other names.
  static func snapshotNumber(_ name: String) -> UInt64? {
    self.number(name, suffix: ".snapshot")
  }

  private static func digits(_ number: UInt64) -> String {
    let digits = String(number)
    return String(repeating: "0", count: 20 - digits.count) + digits
  }

  private static func number(_ name: String, suffix: String) -> UInt64? {
    guard name.hasSuffix(suffix), let number = UInt64(name.dropLast(suffix.count)),
      name == self.digits(number) + suffix
    else { return nil }
    return number
  }
}
