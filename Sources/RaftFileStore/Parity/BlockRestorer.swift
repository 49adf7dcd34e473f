package import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// Restores the lost blocks of a segment or snapshot in place, from its stripes; blocks.
struct BlockRestorer: Sendable {
  let path: String
  let fileSystem: any FileSystem
  /// The stripes that the last segment has behind its records, the newest first.
  var tail: [Stripe] = []
  let report: @Sendable (StorageError) -> Void

  /// Restores blocks of the stripes that overlap the range; returns whether there were any.
  ///
  /// The bytes before the range are known to be right, so a stripe that contradicts them is not used.
  func restore(_ range: Range<Int>) throws(StorageError) -> Bool {
    // Its readers may have outlasted its name.
    guard let file = try? self.fileSystem.open(self.path, .readWrite) else { return false }
    defer { file.close() }
    func read(_ range: Range<Int>) -> [UInt8]? {
      try? file.read(upTo: range.count, at: range.lowerBound)
    }
    var (parity, restored) = (ParityFile(of: self.path, self.fileSystem), Set<Int>())
    for stripe in parity.read() + self.tail where stripe.range.overlaps(range) {
      guard case (let offset, var bytes)? = stripe.lostBlock(reading: { read($0) ?? [] })
      else { continue }
      do throws(FileError) {
        if let found = read(offset..<offset + bytes.count) {
          let kept = max(0, range.lowerBound - offset)
          guard kept < bytes.count, found.prefix(kept) == bytes.prefix(kept) else { continue }
        } else {
          // A device replaces a bad block only when all of it is written, so a partial one is freed first.
          let count = min(Stripe.blockSize, try file.size() - offset)
          bytes += repeatElement(0, count: max(0, count - bytes.count))
          if count < Stripe.blockSize { try file.truncate(to: offset) }
        }
        try file.write(bytes, at: offset)
        try file.sync()
      } catch {
        // Final even on a full disk, like every failed write to a segment.
        throw StorageError(.io, error.description)
      }
      restored.insert(offset)
    }
    for offset in restored.sorted() {
      self.report(.restored("\(self.path) had a corrupt block at byte \(offset)"))
    }
    return !restored.isEmpty
  }
}

extension FileStore {
  /// Restores the lost blocks in the corrupt files of a stopped server or host, and says which; blocks.
  package static func restoreBlocks(in directory: String) async throws(StorageError) -> [String] {
    let (layout, files) = (DirectoryLayout(root: directory), SystemFileSystem())
    let findings: [String]
    if SharedStore.exists(in: directory) {
      let (store, _, corruption) = try SharedStore.view(directory: directory)
      await store.close()
      findings = corruption.map(\.message)
    } else {
      let view = try FileStoreView.open(directory: directory)
      defer { view.close() }
      findings = try (view.verifyLog().damage + view.snapshots(.everything).compactMap(\.damage))
        .map(\.path)
    }
    let (lock, restored) = (try FileStoreView.claim(layout, files), Guarded<[String]>([]))
    defer { lock?.release() }
    for parent in [layout.log, layout.snapshots] {
      let names = (try? files.names(in: parent)) ?? []
      for name in names {
        let path = FilePath.joining(parent, name)
        guard findings.contains(where: { $0.contains(path) }) else { continue }
        var restorer = BlockRestorer(path: path, fileSystem: files) { error in
          restored.withLock { $0.append(error.message) }
        }
        if path == SegmentNames(names).consecutive.last.map(layout.segment),
          let file = try? files.open(path, .readOnly)
        {
          let salt = try? SegmentHeader(decoding: file.read(upTo: SegmentHeader.size, at: 0)).salt
          restorer.tail = try LogEnd(of: file, salt: salt, in: layout, files).tail.map(\.stripe)
          file.close()
        }
        _ = try restorer.restore(0..<Int.max)
      }
    }
    return restored.withLock { $0 }
  }
}

extension File {
  /// Reads a range of a segment or snapshot; a block that the device fails to read twice is corrupt.
  func read(upTo count: Int, at offset: Int, restoring restorer: BlockRestorer?)
    throws(StorageError) -> [UInt8]
  {
    do { return try self.read(upTo: count, at: offset) } catch {
      guard error.code == .ioError else { throw StorageError(error) }
    }
    _ = try restorer?.restore(offset..<offset + count)
    do { return try self.read(upTo: count, at: offset) } catch {
      throw error.code == .ioError ? .corrupt(self.path, "\(error)") : StorageError(error)
    }
  }
}
