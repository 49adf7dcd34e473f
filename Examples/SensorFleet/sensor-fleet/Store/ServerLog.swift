import Raft
import RaftFileStore
import RaftFiles
import SensorFleetModel

/// The one log of a server: everything that its shards got since they were last written to blocks.
///
/// It is a `FileStore`, as the log of a Raft node is, so records of all shards share a sync. Entries
/// are read only at the start: what they hold is in memory, too.
final class ServerLog {
  /// Files of 16 MiB, so that little is left of entries that blocks have.
  static let configuration = FileStoreConfiguration(
    segmentSize: 16 << 20, reserveSize: 640 << 10, tailSize: 1)
  /// How many bytes of entries are read at once.
  private static let pieceBytes = 8 << 20

  private let store: FileStore
  private let leader: LeaderID
  /// The index of the next entry.
  private(set) var end: UInt64

  private init(_ store: FileStore, of leader: LeaderID, end: UInt64) {
    self.store = store
    self.leader = leader
    self.end = end
  }

  /// Logs the corruption that scrubbing finds.
  func reportCorruption(to logger: NodeLogger) {
    self.store.log.reportDamage { logger.log(.error, "corruption found", ["reason": $0]) }
  }

  /// Opens a directory, or creates it; returns its entries, too, with their indexes.
  static func open(
    _ directory: String, of server: ServerID, _ files: any FileSystem,
    _ configuration: FileStoreConfiguration
  ) async throws(StoreError) -> (log: ServerLog, entries: [(index: UInt64, entry: LogEntry)]) {
    let node = NodeID(server.rawValue)
    var payloads: [(UInt64, [UInt8])] = []
    let log: ServerLog
    do throws(StorageError) {
      let store = try await FileStore.open(
        directory: directory, node: node, fileSystem: files, configuration: configuration)
      let found = try await store.log.load()
      log = ServerLog(
        store, of: LeaderID(term: Term(1), node: node),
        end: found.last?.index.next.rawValue ?? 0)
      var next = found.purged?.index.next.rawValue ?? 0
      while next < log.end {
        for slice in try await store.log.entries(
          from: LogIndex(next), through: LogIndex(log.end - 1), byteLimit: Self.pieceBytes)
        {
          payloads += (slice.first.rawValue...slice.last.rawValue).map {
            ($0, Array(slice.payload(at: LogIndex($0))))
          }
          next = slice.last.rawValue + 1
        }
      }
    } catch {
      throw .log(error)
    }
    var entries: [(index: UInt64, entry: LogEntry)] = []
    for (index, payload) in payloads {
      guard let entry = try? LogEntry(payload) else {
        throw .corrupt("\(directory): entry \(index)")
      }
      entries.append((index, entry))
    }
    return (log, entries)
  }

  /// Whether the disk has hardly any room.
  var isShort: Bool { self.store.log.shortage != nil }

  /// Adds an entry, and returns its index.
  ///
  /// - Parameter whenDurable: Called with the index after this entry when that is on the disk, unless
  ///   it is called for a later one instead; an error is final.
  func append(
    _ entry: LogEntry, whenDurable: @escaping @Sendable (UInt64, StorageError?) -> Void
  ) -> UInt64 {
    let index = self.end
    self.end += 1
    let bytes = entry.bytes
    let run = EntryRun(
      leader: self.leader, first: LogIndex(index), count: 1, byteCount: bytes.count, kind: .command,
      timestamp: Timestamp(nanoseconds: 0))
    let io = IOID(
      sequence: index, vote: Vote(leader: self.leader, isCommitted: true),
      logID: LogID(leader: self.leader, index: LogIndex(index)))
    let completion = IOCompletion(io: io) { whenDurable($0.sequence + 1, $1) }
    let chunk = EntryChunk(run: run, bytes: bytes, ends: [UInt32(bytes.count)])
    if self.store.log.append(EntrySlice(chunk), completion: completion) == .flushed {
      whenDurable(index + 1, nil)
    }
    return index
  }

  /// Adds entries, and returns them with their indexes when all are on the disk.
  func store(
    _ entries: [LogEntry]
  ) async throws(StoreError) -> [(index: UInt64, entry: LogEntry)] {
    guard let last = entries.last else { return [] }
    let stored = entries.dropLast().map { (self.append($0) { _, _ in }, $0) }
    let error = await withCheckedContinuation { continuation in
      _ = self.append(last) { continuation.resume(returning: $1) }
    }
    if let error { throw .log(error) }
    return stored + [(self.end - 1, last)]
  }

  /// Removes the entries before this one, which blocks have.
  func purge(before index: UInt64) {
    guard index > 0 else { return }
    self.store.log.purge(through: LogID(leader: self.leader, index: LogIndex(index - 1)))
  }

  /// Closes the files.
  func close() async {
    await self.store.close()
  }
}
