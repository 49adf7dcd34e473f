internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Reads a snapshot file from its beginning; blocks.
struct SnapshotScan: Sendable {
  private let file: any File
  private let path: String
  private let restorer: BlockRestorer?
  private var decoder = SnapshotFileDecoder()
  private var offset = 0
  /// The error in the file's bytes; `nil` if none was found.
  private(set) var failure: CodecError?

  /// - Parameter corrections: If they are allowed, lost blocks are restored.
  init(file: any File, path: String, _ corrections: Corrections? = nil) {
    self.restorer = corrections?.restorer(of: path)
    self.file = file
    self.path = path
  }

  /// The next piece of the content; `nil` at the end, if the content was complete and correct.
  mutating func nextPiece() throws(StorageError) -> [UInt8]? {
    while true {
      switch try self.step() {
      case .description, .wants: continue
      case .content(let piece): return piece
      case .end: return nil
      }
    }
  }

  /// The snapshot's description, from the first section and the end of the file.
  mutating func readMeta() throws(StorageError) -> SnapshotMeta {
    while self.decoder.description == nil { _ = try self.step() }
    let size = try onDisk { () throws(FileError) in try self.file.size() }
    let start = max(0, size - SnapshotFileDecoder.endSize)
    let end = try self.read(SnapshotFileDecoder.endSize, at: start)
    do throws(CodecError) {
      return try self.decoder.meta(fromEnd: end, at: start)
    } catch {
      if try self.restorer?.restore(0..<Int.max) == true { return try self.readMeta() }
      self.failure = error
      throw StorageError(error, in: self.path)
    }
  }

  private mutating func step() throws(StorageError) -> SnapshotFileDecoder.Step {
    let before = self.restorer == nil ? nil : (self.decoder, self.offset)
    while true {
      let step: SnapshotFileDecoder.Step
      do throws(CodecError) {
        step = try self.decoder.next()
      } catch {
        if let before, try self.restorer?.restore(before.1..<Int.max) == true {
          (self.decoder, self.offset) = before
          continue
        }
        self.failure = error
        throw StorageError(error, in: self.path)
      }
      guard case .wants(let count) = step else { return step }
      let bytes = try self.read(count, at: self.offset)
      self.offset += bytes.count
      self.decoder.supply(bytes)
    }
  }

  private func read(_ count: Int, at offset: Int) throws(StorageError) -> [UInt8] {
    try self.file.read(upTo: count, at: offset, restoring: self.restorer)
  }
}
