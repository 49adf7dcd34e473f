package import Raft
package import RaftCoordination

/// The header before a command that was written at any server; FORMATS.md has the layout.
package struct WriteEnvelope: Hashable, Sendable {
  /// An idempotency key.
  package struct Key: Hashable, Sendable {
    static let lengths = 1...256

    package let text: String
    /// A hash of the command.
    let fingerprint: UInt64
    /// How long the key is kept, in nanoseconds.
    let lifetime: UInt64
    /// The limit of keys from this entry on; release 0.3.0 cannot read an envelope with one.
    var keysMax: Int?
  }

  /// A grant of a lock, without which the command is skipped.
  package struct Fence: Hashable, Sendable {
    package let name: String
    package let token: UInt64

    package init(name: String, token: UInt64) {
      self.name = name
      self.token = token
    }
  }

  /// Where the serial is in the bytes.
  static var serialOffset: Int { 17 }

  /// A random number of the run of the server at which the writer waits.
  package var origin: UInt64 = 0
  /// The number of the write at its origin.
  package var serial: UInt64 = 0
  package var key: Key?
  package var fence: Fence?
  /// Takes the place of the application's command.
  package var coordination: Coordination.Command?
  /// Whether that is a renewal which ends no other claim, and so grants no lock.
  package var isExtension = false
  /// Takes the place of the application's command: this timer fires, and has the command.
  package var timer: Stamp?
  /// Takes the place of the application's command.
  package var report: EffectReport?
  /// Takes the place of the application's command.
  package var entry: ApplicationEntry?

  /// Whether it has a command of the library, which the machine never sees.
  var isForLibrary: Bool { self.coordination != nil || self.report != nil || self.entry != nil }

  /// One bit for each part that needs the state beside the machine.
  var flags: UInt8 {
    (self.key == nil ? 0 : 1) | (self.fence == nil ? 0 : 2) | (self.coordination == nil ? 0 : 4)
      | (self.key?.keysMax != nil || self.isExtension ? 8 : 0) | (self.timer == nil ? 0 : 32)
      | (self.report == nil ? 0 : 64) | (self.entry == nil ? 0 : 128)
  }
}

extension WriteEnvelope {
  /// Reads the envelope, and leaves the reader before the command.
  package init(from reader: inout PayloadReader) throws {
    guard try reader.read(UInt64.self) == PayloadReader.envelopeMark,
      case let flags = try reader.read(UInt8.self),
      flags <= 4 || [9, 11, 12, 32, 64, 128].contains(flags)
    else { throw ClusterError(.unsupported, "the envelope has an unknown form") }
    self.origin = try reader.read()
    self.serial = try reader.read()
    if flags & 1 != 0 {
      self.key = try Key(text: reader.read(), fingerprint: reader.read(), lifetime: reader.read())
    }
    self.isExtension = flags == 12
    if flags & 9 == 9 {
      let keysMax = Int(try reader.read(UInt32.self))
      guard KeyTable.keysMaxRange.contains(keysMax) else {
        throw ClusterError(.unsupported, "the envelope has a limit of \(keysMax) keys")
      }
      self.key?.keysMax = keysMax
    }
    if flags & 2 != 0 { self.fence = try Fence(name: reader.read(), token: reader.read()) }
    if flags & 4 != 0 { self.coordination = try Coordination.decode(reader) }
    if flags == 32 { self.timer = try reader.readStamp() }
    if flags == 128 { self.entry = try reader.readApplicationEntry() }
    if flags == 64 {
      self.report = try EffectReport(reader.readStamp(), failure: reader.readOptionalText())
    }
  }

  /// Reads the most frequent envelope quickly: one without flags; `nil`, reading nothing, for others.
  static func readPlain(from reader: inout PayloadReader) -> (origin: UInt64, serial: UInt64)? {
    let plain = reader.withUnsafeBytes { bytes -> (UInt64, UInt64)? in
      guard bytes.count >= 25, bytes[8] == 0 else { return nil }
      let (origin, serial) = bytes.loadUnaligned(fromByteOffset: 9, as: (UInt64, UInt64).self)
      return (UInt64(littleEndian: origin), UInt64(littleEndian: serial))
    }
    if plain != nil { _ = try? reader.take(25) }
    return plain
  }

  /// Whether the envelope has an ``ApplicationEntry``.
  static func hasEntry(_ reader: PayloadReader) -> Bool {
    reader.withUnsafeBytes { $0.count > 8 && $0[8] == 128 }
  }

  func write(to writer: inout PayloadWriter) {
    withUnsafeTemporaryAllocation(byteCount: Self.serialOffset + 8, alignment: 8) { head in
      head.storeBytes(of: PayloadReader.envelopeMark.littleEndian, as: UInt64.self)
      head[8] = self.flags
      head.storeBytes(of: self.origin.littleEndian, toByteOffset: 9, as: UInt64.self)
      head.storeBytes(
        of: self.serial.littleEndian, toByteOffset: Self.serialOffset, as: UInt64.self)
      writer.write(UnsafeRawBufferPointer(head))
    }
    if let key {
      writer.write(key.text)
      writer.write(key.fingerprint)
      writer.write(key.lifetime)
      if let keysMax = key.keysMax { writer.write(UInt32(keysMax)) }
    }
    if let fence {
      writer.write(fence.name)
      writer.write(fence.token)
    }
    if let coordination { Coordination.encode(coordination, into: &writer) }
    if let timer { writer.write(timer) }
    if let entry { writer.write(entry) }
    if let report {
      writer.write(report.effect)
      writer.write(optional: report.failure)
    }
  }
}
