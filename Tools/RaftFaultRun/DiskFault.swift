package import RaftFiles
package import RaftService

/// What a disk or another program does to one file of a server.
package struct DiskFault: Sendable, CustomStringConvertible {
  package enum Kind: CaseIterable, Sendable {
    case zeros, garbage, formerContent, readError, truncation, removal, otherProgram
  }

  /// The content of a server's files, by their paths.
  package typealias Files = [String: [UInt8]]

  private static let blockSize = 4096

  package let kind: Kind
  package let path: String
  /// The number of the block; a truncation ends the file within it.
  package let block: Int
  /// What is written to the block, or is left of it.
  private let bytes: [UInt8]

  /// Draws a kind, then a sort of file such as segments, a file, and a block that the fault changes.
  package init?(
    of kinds: [Kind], among files: Files, formerly former: Files, _ random: inout SeededGenerator
  ) {
    let kind = random.pick(kinds)
    func content(_ block: Int, of bytes: [UInt8]?) -> ArraySlice<UInt8> {
      (bytes ?? []).dropFirst(block * Self.blockSize).prefix(Self.blockSize)
    }
    func original(_ block: Int, of path: String) -> [UInt8] {
      let (count, old) = (content(block, of: files[path]).count, content(block, of: former[path]))
      return Array((old + repeatElement(0, count: Self.blockSize)).prefix(count))
    }
    func block(of path: String) -> Int? {
      (0...(files[path]?.count ?? 0) / Self.blockSize).shuffled(using: &random).prefix(200).first {
        let present = content($0, of: files[path])
        return kind == .formerContent
          ? former[path] != nil && present != original($0, of: path)[...]
          : present.contains { $0 != 0 }
      }
    }
    let sorts = Dictionary(grouping: files.keys.sorted()) { $0.split { "./".contains($0) }.last }
    var found: (path: String, block: Int)?
    for paths in sorts.values.sorted(by: { $0[0] < $1[0] }).shuffled(using: &random) {
      // The newest file is the one that a start needs most.
      for path in random.happens(oneIn: 2) ? paths.reversed() : paths.shuffled(using: &random)
      where found == nil {
        found = block(of: path).map { (path, $0) }
      }
    }
    guard let (path, block) = found else { return nil }
    var bytes = Array(content(block, of: files[path]))
    switch kind {
    case .zeros: bytes = bytes.map { _ in 0 }
    case .garbage: bytes = bytes.map { _ in UInt8(truncatingIfNeeded: random.next()) }
    case .formerContent: bytes = original(block, of: path)
    case .truncation: bytes.removeLast(random.pick([bytes.count, random.draw(1...bytes.count)]))
    case .otherProgram: bytes[random.draw(0...bytes.count - 1)] ^= 0x20
    case .readError, .removal: break
    }
    (self.kind, self.path, self.block, self.bytes) = (kind, path, block, bytes)
  }

  package var description: String { "\(self.kind) at block \(self.block) of \(self.path)" }

  /// The files with data in a directory; a lock, a reserve of space and a spare have none.
  package static func files(in path: String, of fileSystem: any FileSystem) -> Files {
    guard let names = try? fileSystem.names(in: path) else {
      return (try? fileSystem.readFile(at: path)).map { [path: $0] } ?? [:]
    }
    return names.filter { $0 != "LOCK" && $0 != "RESERVE" && !$0.hasSuffix(".spare") }.reduce(
      into: [:]) {
        $0.merge(self.files(in: FilePath.joining(path, $1), of: fileSystem)) { first, _ in first }
      }
  }

  /// Changes the file; a read error is the caller's business.
  package func apply(to fileSystem: any FileSystem) throws(FileError) {
    guard self.kind != .removal else { return try fileSystem.remove(self.path) }
    let (file, offset) = (try fileSystem.open(self.path, .readWrite), self.block * Self.blockSize)
    defer { file.close() }
    switch self.kind {
    case .truncation: try file.truncate(to: offset + self.bytes.count)
    case .readError: break
    default: try file.write(self.bytes, at: offset)
    }
    try file.sync()
  }
}
