import Raft
import RaftConcurrency
import RaftFiles
import RaftStoreTesting

@testable import RaftCodec
@testable import RaftFileStore

extension Decoder {
  /// Files by their paths, as the snapshot of a directory has them.
  static var directories: Decoder {
    Decoder(
      "directory-snapshots", [[:], ["a": [1, 2, 3]], ["a/b": [], "a/c": [4], "é/d/e": [5, 6]]],
      write: { (files: [String: [UInt8]]) in
        let paths = files.keys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        var bytes = DirectoryFrame.mark
        for path in paths {
          let content = files[path] ?? []
          bytes += DirectoryFrame.head(of: path, byteCount: content.count) + content
          bytes += Self.hash(of: content[...])
        }
        return bytes + DirectoryFrame.end(fileCount: paths.count)
      },
      read: { bytes in
        let content = Self.sealed(bytes)
        let disk = SimulatedFileSystem(journal: .nothing)
        let outcome = Monitor<Result<Void, StorageError>?>(nil)
        Task {
          do throws(StorageError) {
            let snapshot = DirectorySnapshot(fileSystem: disk)
            try await snapshot.unpack(PieceReader(content), as: "/it")
            outcome.withLock { $0 = .success(()) }
          } catch {
            outcome.withLock { $0 = .failure(error) }
          }
          outcome.wake()
        }
        try outcome.wait { $0 }?.get()
        return try Self.files(in: "/it", of: disk)
      })
  }

  /// A store whose log is one segment, as `raftctl` looks at it.
  ///
  /// Nothing but a store writes one, so the bytes stay as they are.
  static var stores: Decoder {
    // Random records need not continue the segment before them, as those of a store do.
    let leader = LeaderID(term: 5, node: 6)
    let run = EntryRun(
      leader: leader, first: 8, count: 3, byteCount: 3, kind: .command, timestamp: .epoch)
    let records: [LogRecord] = [
      .purge(through: LogID(leader: leader, index: 7)),
      .vote(Vote(leader: leader, isCommitted: true)),
      .entries(EntryBlock(run: run, bytes: [1, 2, 3], ends: [1, 2, 3])),
      .truncate(after: LogID(leader: leader, index: 9)),
      .commitWatermark(LogID(leader: leader, index: 8)), .seal,
    ]
    let corpus = segments.map {
      Segment(header: $0.header, records: Array(records.prefix($0.records.count)))
    }
    return Decoder(
      "stores", corpus.map(Self.bytes(of:)), write: { $0 },
      read: { bytes in
        let (segment, header) = try Self.sealedSegment(bytes)
        let disk = SimulatedFileSystem(journal: .nothing)
        let layout = DirectoryLayout(root: "/it")
        try disk.createDirectory(layout.root)
        try disk.createDirectory(layout.log)
        let file = try disk.open(layout.segment(header.number), .createNew)
        try file.write(segment, at: 0)
        let view = try FileStoreView.open(directory: layout.root, fileSystem: disk)
        _ = try view.verifyLog()
        if let entries = view.log.entries {
          _ = try view.entries(
            from: entries.lowerBound, through: entries.upperBound, byteLimit: 1 << 16)
        }
        return bytes
      })
  }

  private static func hash(of bytes: ArraySlice<UInt8>) -> [UInt8] {
    var hash = ContentHash()
    hash.update(with: Array(bytes))
    return DirectorySnapshot.bytes(of: hash)
  }

  /// Makes the hash behind each file right.
  private static func sealed(_ bytes: [UInt8]) -> [UInt8] {
    var bytes = bytes
    var start = DirectoryFrame.markSize
    while start + 12 <= bytes.count {
      let path = Int(bytes.number(UInt32.self, at: start))
      let size = Int(clamping: bytes.number(UInt64.self, at: start + 4))
      let content = start + 12 + path
      guard path > 0, content <= bytes.count - DirectoryFrame.hashSize,
        size <= bytes.count - DirectoryFrame.hashSize - content
      else { break }
      start = content + size + DirectoryFrame.hashSize
      bytes.replaceSubrange(
        content + size..<start, with: Self.hash(of: bytes[content..<content + size]))
    }
    return bytes
  }

  /// All files below a directory, by their paths from there.
  private static func files(
    in directory: String, of disk: SimulatedFileSystem
  ) throws -> [String: [UInt8]] {
    var files: [String: [UInt8]] = [:]
    for name in try disk.names(in: directory) {
      let path = "\(directory)/\(name)"
      if try disk.status(of: path)?.kind == .directory {
        for (inner, content) in try Self.files(in: path, of: disk) {
          files["\(name)/\(inner)"] = content
        }
      } else {
        files[name] = try disk.readFile(at: path)
      }
    }
    return files
  }
}
