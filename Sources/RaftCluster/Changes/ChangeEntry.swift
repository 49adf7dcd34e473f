package import Raft

/// An entry that carries what the leader has computed, instead of commands; FORMATS.md has the layout.
///
/// The entries of a leader form a chain, since each was computed from the state after the one before. If one
/// is missing from the log, all replicas skip those that follow it.
package struct ChangeEntry: Hashable, Sendable {
  /// What became of one write.
  package struct Write: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
      /// Its command has run, and the response is that of the machine.
      case ran
      /// Its key does not get the response: that is the earlier one, or a failure that may pass.
      case repeated
      /// Its command has had no effect, and the response is a ``ClusterError``.
      case failed
      /// It is a command of the library, which every replica applies; it has no response here.
      case coordination
    }

    package var envelope: WriteEnvelope
    package var kind: Kind
    package var responseLength: Int
    /// The length of the command's encoded actions, which follow its response.
    package var actionsLength = 0

    package init(_ envelope: WriteEnvelope, _ kind: Kind, responseLength: Int = 0) {
      (self.envelope, self.kind, self.responseLength) = (envelope, kind, responseLength)
    }
  }

  /// Takes the place of the kind `ran` for a write that has actions.
  private static let actionsTag: UInt8 = 0x80

  /// An entry without content, which gives a write of the next change a log index of its own.
  static let placeholder: [UInt8] = {
    var writer = PayloadWriter()
    writer.write(PayloadReader.envelopeMark)
    writer.write(WriteEnvelope.Form.change.rawValue)
    return writer.bytes
  }()

  /// Not 0, and above the numbers of all entries that were applied when this one was computed.
  package var number: UInt64
  /// The number of the entry that must be the last applied one; 0 if the leader had applied all earlier ones.
  package var previous: UInt64
  /// The time that the last command so far was given; the log's own time may be earlier.
  package var time = Timestamp.epoch
  /// A part of the machine's change, or nothing.
  package var part: [UInt8] = []
  /// The responses of the writes, one after another; they may begin in earlier entries of the chain.
  package var responses: [UInt8] = []
  /// Only the entry that completes a change has writes.
  package var writes: [Write] = []

  package init(number: UInt64, previous: UInt64) {
    (self.number, self.previous) = (number, previous)
  }

  /// Whether an envelope is such an entry, or a placeholder.
  package static func isNext(in reader: PayloadReader) -> Bool {
    WriteEnvelope.Form.change.isNext(in: reader)
  }

  /// Reads an entry; `nil` for a placeholder.
  package init?(from reader: inout PayloadReader) throws {
    var unknown: ClusterError {
      .init(.unsupported, "the entry with a change has an unknown form")
    }
    guard try reader.read(UInt64.self) == PayloadReader.envelopeMark,
      try reader.read(UInt8.self) == WriteEnvelope.Form.change.rawValue
    else { throw unknown }
    guard !reader.isAtEnd else { return nil }
    try self.init(number: reader.read(), previous: reader.read())
    self.time = Timestamp(nanoseconds: try reader.read())
    self.part = try reader.read(count: Int(reader.read(UInt32.self)))
    self.responses = try reader.read(count: Int(reader.read(UInt32.self)))
    while !reader.isAtEnd {
      let tag = try reader.read(UInt8.self)
      guard let kind = Write.Kind(rawValue: tag == Self.actionsTag ? 0 : tag) else { throw unknown }
      let actionsLength = tag == Self.actionsTag ? Int(try reader.read(UInt32.self)) : 0
      let length = Int(try reader.read(UInt32.self))
      let envelope: WriteEnvelope
      if kind == .coordination {
        // Such a command extends to the end of its bytes.
        var own = PayloadReader(try reader.read(count: length))
        envelope = try WriteEnvelope(from: &own)
      } else {
        envelope = try WriteEnvelope(from: &reader)
      }
      guard (kind == .coordination) == envelope.isForLibrary else { throw unknown }
      self.writes.append(Write(envelope, kind, responseLength: kind == .coordination ? 0 : length))
      self.writes[self.writes.count - 1].actionsLength = actionsLength
    }
  }

  package var bytes: [UInt8] {
    var writer = PayloadWriter(
      capacity: 64 + self.part.count + self.responses.count + 32 * self.writes.count)
    writer.write(Self.placeholder)
    writer.write(self.number)
    writer.write(self.previous)
    writer.write(self.time.nanoseconds)
    for content in [self.part, self.responses] {
      writer.write(UInt32(content.count))
      writer.write(content)
    }
    for write in self.writes {
      writer.write(write.actionsLength > 0 ? Self.actionsTag : write.kind.rawValue)
      if write.actionsLength > 0 { writer.write(UInt32(write.actionsLength)) }
      guard write.kind == .coordination else {
        writer.write(UInt32(write.responseLength))
        write.envelope.write(to: &writer)
        continue
      }
      var own = PayloadWriter()
      write.envelope.write(to: &own)
      writer.write(UInt32(own.bytes.count))
      writer.write(own.bytes)
    }
    return writer.bytes
  }
}
