public import Raft
internal import RaftCodec
internal import RaftFiles

/// A file in the directory of the snapshots.
public struct SnapshotInspection: Hashable, Sendable {
  /// The path of the file.
  public let path: String
  /// The size of the file in bytes.
  public let byteCount: Int
  /// The snapshot's description; `nil` if the snapshot is unfinished or unreadable.
  public internal(set) var meta: SnapshotMeta?
  /// The corruption; `nil` for an intact or unfinished snapshot.
  public internal(set) var damage: StoreDamage?
}

extension SnapshotInspection {
  /// Inspects all files of snapshots, in the order they were made; blocks.
  static func all(
    in layout: DirectoryLayout, _ fileSystem: any FileSystem, _ depth: InspectionDepth
  ) throws(StorageError) -> [SnapshotInspection] {
    let names = try onDisk { () throws(FileError) in
      try fileSystem.status(of: layout.snapshots) == nil
        ? [] : try fileSystem.names(in: layout.snapshots)
    }
    var found: [SnapshotInspection] = []
    for name in names {
      let path = FilePath.joining(layout.snapshots, name)
      if DirectoryLayout.isUnfinished(name) {
        let size = try onDisk { () throws(FileError) in try fileSystem.status(of: path)?.size }
        found.append(SnapshotInspection(path: path, byteCount: size ?? 0))
      } else if DirectoryLayout.snapshotNumber(name) != nil {
        found.append(try Self.look(path, fileSystem, depth))
      }
    }
    return found
  }

  private static func look(
    _ path: String, _ fileSystem: any FileSystem, _ depth: InspectionDepth
  ) throws(StorageError) -> SnapshotInspection {
    let file = try onDisk { () throws(FileError) in try fileSystem.open(path, .readOnly) }
    defer { file.close() }
    let size = try onDisk { () throws(FileError) in try file.size() }
    var inspection = SnapshotInspection(path: path, byteCount: size)
    var scan = SnapshotScan(file: file, path: path)
    do throws(StorageError) {
      inspection.meta = try scan.readMeta()
      guard depth == .everything else { return inspection }
      file.dropCache()
      scan = SnapshotScan(file: file, path: path)
      while try scan.nextPiece() != nil {}
    } catch {
      guard error.kind == .corrupted else { throw error }
      inspection.damage = StoreDamage(
        path, at: scan.failure?.offset, scan.failure?.description ?? error.reason(of: path))
    }
    return inspection
  }
}
