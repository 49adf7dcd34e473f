internal import Raft
internal import RaftCodec
internal import RaftFiles

/// A read of consecutive entries.
struct LogRead: Sendable {
  /// The smallest number of bytes that is read from a file at once.
  private static let leastLookahead = 1 << 16
  private static let greatestLookahead = 1 << 20

  let first: LogIndex
  let last: LogIndex
  let byteLimit: Int
  /// Whether to search for the records after a corrupt header.
  var skipsHoles = false

  /// Reads and checks entries from the disk.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if the first entry is
  ///   corrupt. Corruption of a later one ends the result before it.
  func readBack(_ spans: [DiskIndex.Span]) throws(StorageError) -> [EntrySlice] {
    var response = EntryPage(room: self.byteLimit)
    for span in spans where !response.isFull {
      do throws(StorageError) {
        try self.read(span, into: &response)
      } catch {
        guard response.slices.isEmpty else { break }
        throw error
      }
    }
    return response.slices
  }

  private func read(
    _ span: DiskIndex.Span, into response: inout EntryPage
  ) throws(StorageError) {
    let marks = try span.marks()
    var reader = RecordReader(
      span.segment,
      lookahead: min(max(self.byteLimit, Self.leastLookahead), Self.greatestLookahead))
    var next = span.first
    while next <= span.last, !response.isFull {
      guard let index = marks.place(of: next) else {
        throw span.unreadable(
          next, .corrupt(span.segment.path, "its index does not know entry \(next)"))
      }
      let behind = index + 1 < marks.list.count ? marks.list[index + 1].first.previous : nil
      let last = min(span.last, behind ?? span.last)
      var offset = marks.list[index].offset
      // If only the body is corrupt, the record may hold no wanted entry: read the next one.
      var corruption: StorageError?
      while next <= last, !response.isFull {
        let scanned: ScannedRecord
        do throws(StorageError) {
          scanned = try reader.record(at: offset)
        } catch {
          let first = corruption ?? span.unreadable(next, error)
          corruption = first
          guard error.kind == .corrupted else { throw first }
          var following = reader.header(at: offset)?.end.offset
          if following == nil, self.skipsHoles {
            let size = try onDisk { () throws(FileError) in try span.segment.file().size() }
            following = try reader.first(from: offset + 8, before: size) { _ in true }?.header
              .offset
          }
          guard let following else { throw first }
          offset = following
          continue
        }
        offset = scanned.header.end.offset
        guard let slice = try span.entries(of: scanned, from: next, through: last, corruption)
        else {
          continue
        }
        corruption = nil
        _ = response.take(slice)
        next = slice.last.next
      }
    }
  }
}

extension DiskIndex.Span {
  /// The wanted entries of a record; `nil` if it has only earlier ones, or none.
  ///
  /// If the record begins after `next`, the entry was in a corrupt record before it: throws
  /// `corruption`.
  fileprivate func entries(
    of scanned: ScannedRecord, from next: LogIndex, through last: LogIndex,
    _ corruption: StorageError?
  ) throws(StorageError) -> EntrySlice? {
    guard scanned.kind == .entries else { return nil }
    let block: EntryBlock
    do throws(CodecError) {
      guard try scanned.entryRun().last >= next else { return nil }
      guard case .entries(let found) = try scanned.record(), found.run.first <= next else {
        throw CodecError(
          .invalid("entry \(next) is expected"), in: "a record", at: scanned.header.offset)
      }
      block = found
    } catch {
      throw corruption ?? self.unreadable(next, StorageError(error, in: self.segment.path))
    }
    let chunk = EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends)
    return EntrySlice(chunk).clamped(from: next, through: min(last, block.run.last))
  }

  /// The error for an entry that was written and cannot be read.
  fileprivate func unreadable(_ next: LogIndex, _ cause: StorageError) -> StorageError {
    guard cause.kind == .corrupted else { return cause }
    return StorageError(
      .corrupted, "entries \(next) to \(self.last) cannot be read: \(cause.message)")
  }
}
