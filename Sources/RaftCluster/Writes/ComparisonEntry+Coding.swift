import Raft

// The layout is that of a timer's entry whose time never comes, and whose number gives the kind; see FORMATS.md.
extension ComparisonEntry {
  private static let never = Timestamp(nanoseconds: .max)
  private static let numbers: (request: UInt64, digest: UInt64) = (1, 2)

  /// Reads the rest of the entry; `nil` if the stamp is that of a timer.
  init?(_ stamp: Stamp, from reader: inout PayloadReader) throws {
    switch (stamp.time, stamp.number) {
    case (Self.never, Self.numbers.request): self = .request
    case (Self.never, Self.numbers.digest):
      self = try .digest(
        LoggedDigest(
          index: reader.readIndex(), value: reader.read(), build: reader.read(),
          coverage: reader.readFlag() ? StateCoverage(from: &reader) : nil))
    default: return nil
    }
  }

  func write(to writer: inout PayloadWriter) {
    guard case .digest(let digest) = self else {
      return writer.write(Stamp(time: Self.never, number: Self.numbers.request))
    }
    writer.write(Stamp(time: Self.never, number: Self.numbers.digest))
    writer.write(digest.index.rawValue)
    writer.write(digest.value)
    writer.write(digest.build)
    writer.write(flag: digest.coverage != nil)
    digest.coverage?.write(to: &writer)
  }
}

extension StateCoverage {
  fileprivate init(from reader: inout PayloadReader) throws {
    self.init(keys: [], unorderedArrays: try reader.read())
    for _ in 0..<(try reader.read(UInt16.self)) { self.keys.insert(try reader.read()) }
  }

  fileprivate func write(to writer: inout PayloadWriter) {
    writer.write(self.unorderedArrays)
    writer.write(UInt16(self.keys.count))
    for key in self.keys.sorted() { writer.write(key) }
  }
}
