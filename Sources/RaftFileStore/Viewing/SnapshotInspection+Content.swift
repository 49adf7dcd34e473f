package import Raft
internal import RaftConcurrency
internal import RaftFiles

extension SnapshotInspection {
  /// Opens the content of the snapshot, which is checked while it is read.
  package func read() throws(StorageError) -> any SnapshotReader {
    let file = try onDisk { () throws(FileError) in
      try SystemFileSystem().open(self.path, .readOnly)
    }
    return FileSnapshotReader(
      SnapshotScan(file: file, path: self.path), thread: try WorkerThread(name: "raft-snapshots"))
  }
}
