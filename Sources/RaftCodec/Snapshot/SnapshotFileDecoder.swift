public import RaftEngine

/// Reads and checks a snapshot file piece by piece.
///
/// The decoder does not read the file itself. It asks for bytes with ``Step/wants(_:)`` and gets
/// them through ``supply(_:)``. Each piece has its own checksum; the end of the file proves that no
/// piece is missing.
public struct SnapshotFileDecoder: Sendable {
  /// The length of the last section, for ``meta(fromEnd:at:)``.
  public static let endSize = SnapshotSection.headerSize + SnapshotEnd.size
  private static let markSize = 8

  /// A result of the decoder, or a request to its caller.
  public enum Step: Hashable, Sendable {
    /// The decoder needs this many more bytes, through ``SnapshotFileDecoder/supply(_:)``.
    case wants(Int)
    /// The description of the snapshot, which comes first.
    case description(SnapshotDescription)
    /// The next piece of the content.
    case content([UInt8])
    /// The content is complete and correct; the file must end here.
    case end(SnapshotMeta)
  }

  private enum Phase: Sendable {
    case mark
    case header
    case body(SnapshotSection)
    case over(SnapshotMeta)
  }

  /// The offset of the next bytes in the file.
  public private(set) var offset = 0
  /// The description of the snapshot; `nil` until it has been read.
  public private(set) var description: SnapshotDescription?
  private var phase = Phase.mark
  private var supplied: [UInt8]?
  private var hash = ContentHash()
  private var sections: UInt32 = 0
  private var mark: UInt32 = 0
  private var file: UInt32 = 0

  /// Creates a decoder at the beginning of a file.
  public init() {}

  /// Supplies the requested bytes; if there are fewer, the file ends after them.
  public mutating func supply(_ bytes: [UInt8]) {
    self.supplied = bytes
  }

  /// Continues to the next part of the file.
  ///
  /// - Throws: ``CodecError`` if the file is corrupt, incomplete or unknown to this build.
  public mutating func next() throws(CodecError) -> Step {
    while true {
      if case .over(let meta) = self.phase { return .end(meta) }
      guard let bytes = self.supplied else { return .wants(self.wanted) }
      self.supplied = nil
      let start = self.offset
      self.offset += bytes.count
      switch self.phase {
      case .mark: try self.readMark(bytes)
      case .header: try self.readHeader(bytes, at: start)
      case .body(let section):
        try section.check(bytes, offset: start)
        self.sections += 1
        self.phase = .header
        return try self.read(section, bytes, at: start)
      case .over: break
      }
    }
  }

  private var wanted: Int {
    switch self.phase {
    case .mark: Self.markSize
    case .header: SnapshotSection.headerSize
    case .body(let section): section.bodyLength
    case .over: 0
    }
  }

  /// Reads the last section without the content before it.
  ///
  /// This gives the snapshot's length and hash.
  ///
  /// - Parameters:
  ///   - bytes: The last ``endSize`` bytes of the file.
  ///   - offset: Their offset in the file.
  /// - Precondition: the description has been read.
  public func meta(fromEnd bytes: [UInt8], at offset: Int) throws(CodecError) -> SnapshotMeta {
    guard let description = self.description else {
      preconditionFailure("the end of a snapshot file before its description")
    }
    guard bytes.count == Self.endSize else {
      throw CodecError(
        .truncated(needed: Self.endSize, available: bytes.count), in: "a snapshot's end",
        at: offset)
    }
    let header = Array(bytes[..<SnapshotSection.headerSize])
    let body = Array(bytes[SnapshotSection.headerSize...])
    let section = try SnapshotSection(header, offset: offset)
    guard section.kind == .end, section.file == self.file else {
      throw CodecError(
        .invalid("the file does not end as a snapshot does"), in: "a snapshot's end", at: offset)
    }
    try section.check(body, offset: offset)
    return try SnapshotEnd(body, offset: offset).completing(description.meta)
  }

  private mutating func readMark(_ bytes: [UInt8]) throws(CodecError) {
    var reader = ByteReader(bytes)
    let what = "a snapshot file"
    try reader.readMagic(SnapshotFileEncoder.magic, what)
    _ = try reader.readVersion(newestKnown: SnapshotFileEncoder.newestVersion, what)
    try reader.readReserved(3, what)
    try reader.expectEnd(of: what)
    self.mark = CRC32C.checksum(of: bytes)
    self.phase = .header
  }

  private mutating func readHeader(_ bytes: [UInt8], at offset: Int) throws(CodecError) {
    let isFirst = self.sections == 0
    let section = try SnapshotSection(
      bytes, offset: offset, after: isFirst ? self.mark : CRC32C.empty)
    guard section.number == self.sections, section.file == self.file,
      (section.kind == .description) == isFirst
    else {
      throw CodecError(
        .invalid("it does not follow the section before it"), in: "a snapshot section", at: offset)
    }
    self.file = isFirst ? section.checksum : self.file
    self.phase = .body(section)
  }

  /// Decodes a section whose body is correct.
  private mutating func read(
    _ section: SnapshotSection, _ body: [UInt8], at offset: Int
  ) throws(CodecError) -> Step {
    switch section.kind {
    case .description:
      var reader = ByteReader(body, in: 0..<body.count, origin: offset)
      let description = try reader.readSnapshotDescription()
      self.description = description
      return .description(description)
    case .content:
      guard !body.isEmpty else {
        throw CodecError(.invalid("it is empty"), in: "a snapshot section", at: offset)
      }
      self.hash.update(with: body)
      return .content(body)
    case .end:
      let end = try SnapshotEnd(body, offset: offset)
      // After the description, sections are numbered from 1 on: first the content, then the end.
      guard end.byteCount == self.hash.byteCount, end.contentHash == self.hash.value,
        end.pieces == section.number - 1, let description = self.description
      else {
        throw CodecError(
          .invalid("it does not belong to the content before it"), in: "a snapshot's end",
          at: offset)
      }
      let meta = end.completing(description.meta)
      self.phase = .over(meta)
      return .end(meta)
    }
  }
}
