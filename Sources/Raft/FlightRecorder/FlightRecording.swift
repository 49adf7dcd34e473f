/// The contents of a recording: the last steps of one node, and the number of unreadable ones.
package struct FlightRecording: Hashable, Sendable {
  /// A record with its wall-clock time.
  package struct Entry: Hashable, Sendable {
    package let record: FlightRecord
    /// Nanoseconds since 1970, by the clock of the node's machine.
    package let time: Int64
    /// How many records are missing before this one.
    package let missingBefore: UInt64
  }

  package let header: FlightHeader
  /// The records, oldest first.
  package let entries: [Entry]
  /// How many records are unfinished or corrupt.
  package let tornCount: Int
  /// How many records are missing because the file is too short.
  package let cutCount: Int

  /// Reads a recording.
  ///
  /// Unreadable records are left out and counted.
  ///
  /// - Throws: ``FlightRecordingError`` if the bytes are no recording, or one of another version.
  package init(_ bytes: [UInt8]) throws(FlightRecordingError) {
    let words = Self.words(bytes)
    guard words.first == FlightLayout.magic || words.count >= FlightLayout.headerWords else {
      throw .notARecording
    }
    guard words.count >= FlightLayout.headerWords else {
      throw .truncated(byteCount: bytes.count)
    }
    let header = try FlightHeader(words[..<FlightLayout.headerWords])
    var records: [FlightRecord] = []
    var tornCount = 0
    let slots = min(
      header.capacity, (words.count - FlightLayout.headerWords) / FlightLayout.recordWords)
    for slot in 0..<slots {
      let first = FlightLayout.headerWords + slot * FlightLayout.recordWords
      let location = words[first..<first + FlightLayout.recordWords]
      if let record = FlightRecord(location) {
        records.append(record)
      } else if location.contains(where: { $0 != 0 }) {
        tornCount += 1
      }
    }
    records.sort { $0.sequence < $1.sequence }
    self.header = header
    self.entries = Self.entries(records, header)
    self.tornCount = tornCount
    self.cutCount = header.capacity - slots
  }

  /// Computes the wall-clock times, from the newest record on: each start of the node has the clock
  /// offset of the records before it.
  private static func entries(_ records: [FlightRecord], _ header: FlightHeader) -> [Entry] {
    var offset = header.clockOffset
    var entries: [Entry] = []
    entries.reserveCapacity(records.count)
    for (index, record) in records.enumerated().reversed() {
      let before = index > 0 ? records[index - 1].sequence : record.sequence - 1
      entries.append(
        Entry(
          record: record, time: record.time.nanoseconds &+ offset,
          missingBefore: index > 0 && record.sequence > before ? record.sequence - before - 1 : 0))
      if record.input.kind == .started, record.input.flag() {
        offset = Int64(bitPattern: record.input.words[1])
      }
    }
    return entries.reversed()
  }

  private static func words(_ bytes: [UInt8]) -> [UInt64] {
    bytes.withUnsafeBytes { bytes in
      (0..<bytes.count / 8).map { number in
        UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8 * number, as: UInt64.self))
      }
    }
  }
}

/// Why this build cannot read a recording.
package enum FlightRecordingError: Error, Hashable, Sendable {
  /// The bytes do not begin like a recording.
  case notARecording
  /// Another build wrote it.
  case unknownVersion(UInt32, known: UInt32)
  /// The bytes end within the header.
  case truncated(byteCount: Int)
  /// Both copies of the header are corrupt.
  case corruptHeader
}

extension FlightRecordingError: CustomStringConvertible {
  /// What is wrong, and what to do.
  package var description: String {
    switch self {
    case .notARecording:
      "this is not a flight recording: it does not begin with RAFTFREC"
    case .unknownVersion(let version, let known):
      "the recording has version \(version), this build reads version \(known): use the build "
        + "that wrote it"
    case .truncated(let byteCount):
      "the recording has \(byteCount) bytes and ends within its header: copy the file again"
    case .corruptHeader:
      "both copies of the recording's header are corrupt: copy the file again"
    }
  }
}
