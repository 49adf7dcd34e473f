import Raft
import RaftFiles
import RaftPlatform

/// The bytes of a server's directory that are synced and will not be written again: the complete
/// files of its log, and its newest snapshot.
struct SealedData {
  /// A part of a file in which every byte counts.
  struct Extent: Equatable {
    let path: String
    let length: Int
  }

  /// A byte that was changed.
  struct Flip: Equatable, CustomStringConvertible {
    let path: String
    let offset: Int
    let bit: Int
    /// The byte before the change.
    let original: UInt8

    var description: String { "\(self.path), byte \(self.offset), bit \(self.bit)" }
  }

  /// Where in the header of a log's file the end of the one before is told.
  private static let previousEndOffset = 48

  private let files = SystemFileSystem()
  private let data: String

  /// The data in this directory.
  init(in data: String) {
    self.data = data
  }

  /// The complete files of the log; the file behind each says where it ends.
  func segments() throws(FileError) -> [Extent] {
    let directory = self.data + "/log"
    let paths = try self.files.names(in: directory).filter { $0.hasSuffix(".log") }
      .map { "\(directory)/\($0)" }
    var found: [Extent] = []
    for (path, next) in zip(paths, paths.dropFirst()) {
      let file = try self.files.open(next, .readOnly)
      defer { file.close() }
      let bytes = try file.read(exactly: 8, at: Self.previousEndOffset)
      found.append(
        Extent(path: path, length: bytes.reversed().reduce(0) { $0 << 8 | Int($1) }))
    }
    return found
  }

  /// The newest snapshot, which a server reads when it starts.
  func newestSnapshot() throws(FileError) -> Extent? {
    let directory = self.data + "/snapshots"
    let names = try self.files.names(in: directory).filter { $0.hasSuffix(".snapshot") }
    guard let name = names.last, let status = try self.files.status(of: "\(directory)/\(name)")
    else {
      return nil
    }
    return Extent(path: "\(directory)/\(name)", length: status.size)
  }

  /// Changes one bit of one byte of these stretches, each byte as likely as the others.
  func flip(
    oneOf stretches: [Extent], _ random: inout SeededGenerator
  ) throws(FileError) -> Flip? {
    let total = stretches.reduce(0) { $0 + $1.length }
    guard total > 0 else { return nil }
    var index = Int.random(in: 0..<total, using: &random)
    let bit = Int.random(in: 0..<8, using: &random)
    for stretch in stretches {
      guard index >= stretch.length else {
        let file = try self.files.open(stretch.path, .readWrite)
        defer { file.close() }
        let byte = try file.read(exactly: 1, at: index)[0]
        try file.write([byte ^ (1 << bit)], at: index)
        return Flip(path: stretch.path, offset: index, bit: bit, original: byte)
      }
      index -= stretch.length
    }
    return nil
  }
}
