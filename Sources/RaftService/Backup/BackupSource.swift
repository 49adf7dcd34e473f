import Raft
import RaftCodec

/// Encodes a snapshot as a backup file, piece by piece.
struct BackupSource: Sendable {
  /// The bytes of the state in each section but the last.
  static let pieceBytes = 1 << 18
  private static let sectionHeaderSize = 24

  /// The length of the whole file.
  let byteCount: UInt64
  /// Keeps the content readable when a newer snapshot replaces it.
  private let snapshot: any StoredSnapshot
  private let content: PiecewiseReader
  private var encoder: SnapshotFileEncoder
  /// The bytes before the state, until they are returned.
  private var head: [UInt8]
  private var isComplete = false
  /// Returns why the replica's state has turned out to be wrong since the backup began.
  private let problem: @Sendable () -> ReplicaProblem?

  init(
    _ snapshot: any StoredSnapshot, _ header: BackupHeader,
    problem: @escaping @Sendable () -> ReplicaProblem? = { nil }
  ) async throws(StorageError) {
    self.problem = problem
    var (writer, header) = (ByteWriter(), header)
    self.snapshot = snapshot
    self.content = PiecewiseReader(try await snapshot.read())
    self.encoder = SnapshotFileEncoder(SnapshotDescription(meta: snapshot.meta), into: &writer)
    let sections = (Int(snapshot.meta.byteCount) + Self.pieceBytes - 1) / Self.pieceBytes
    let framing =
      BackupHeader.size + writer.count + sections * Self.sectionHeaderSize
      + SnapshotFileDecoder.endSize
    header.byteCount = snapshot.meta.byteCount + UInt64(framing)
    (self.byteCount, self.head) = (header.byteCount, header.encoded + writer.bytes)
  }

  /// The next bytes of the file; empty at its end.
  mutating func next() async throws(StorageError) -> [UInt8] {
    guard self.head.isEmpty, !self.isComplete else { return exchange(&self.head, with: []) }
    if let problem = self.problem() { throw StorageError(.closed, problem.description) }
    var writer = ByteWriter()
    let rest = self.snapshot.meta.byteCount - self.encoder.byteCount
    if rest > 0 {
      let piece = try await self.content.read(Int(min(rest, UInt64(Self.pieceBytes))))
      self.encoder.encode(content: piece, into: &writer)
    } else {
      // Stores finish their checks at the end of the content.
      guard try await self.content.peek(1) == nil else {
        throw StorageError(.corrupted, "the snapshot is longer than its description says")
      }
      _ = self.encoder.finish(into: &writer)
      self.isComplete = true
    }
    return writer.takeBytes()
  }
}
