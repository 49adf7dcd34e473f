package import Raft
package import RaftCoordination

/// The header before a command that was written at any server; FORMATS.md has the layout.
package struct WriteEnvelope: Hashable, Sendable {
  /// An idempotency key.
  package struct Key: Hashable, Sendable {
    static let lengths = 1...256
    /// The first byte of a key that a client has generated, and that is needed only for its own retries.
    package static let generatedMark: UInt8 = 1
    package static let generatedLength: Int = 15

    package let text: String
    /// A hash of the command.
    let fingerprint: UInt64
    /// How long the key is kept, in nanoseconds.
    let lifetime: UInt64
    /// The limit of keys from this entry on; release 0.3.0 cannot read an envelope with one.
    var keysMax: Int?

    static func isGenerated(_ text: String) -> Bool {
      text.utf8.first == Self.generatedMark && text.utf8.count == Self.generatedLength
    }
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

  /// What the envelope asks for; only a command of the application has bytes behind it.
  package enum Body: Hashable, Sendable {
    case command(key: Key? = nil, fence: Fence? = nil)
    case coordination(Coordination.Command)
    /// A renewal that ends no other claim, and so grants no lock.
    case leaseExtension(Coordination.Command)
    /// This timer fires, and has the command.
    case timer(Stamp)
    case report(EffectReport)
    case application(ApplicationEntry)
    case comparison(ComparisonEntry)
    /// An earlier entry was applied by a rule that release 0.7.0 lacks, so that release pauses here.
    case undoNotice
    case keyEviction(KeyEviction)
  }

  /// The byte after the mark.
  enum Form: UInt8 {
    case plain = 0
    case key = 1
    case fence = 2
    case keyAndFence = 3
    case coordination = 4
    case keyWithLimit = 9
    case keyWithLimitAndFence = 11
    case leaseExtension = 12
    /// No envelope, but a ``ChangeEntry``.
    case change = 16
    /// Also a ``ComparisonEntry``, as a timer that is never due, which older releases pass over.
    case timer = 32
    case undoNotice = 33
    case keyEviction = 34
    case report = 64
    case application = 128

    /// Whether the envelope at the reader's position has this form.
    func isNext(in reader: PayloadReader) -> Bool {
      reader.withUnsafeBytes {
        $0.count > WriteEnvelope.formOffset && $0[WriteEnvelope.formOffset] == self.rawValue
      }
    }
  }

  private static var formOffset: Int { 8 }
  private static var originOffset: Int { 9 }
  static var serialOffset: Int { 17 }
  /// The length of a plain envelope, with which all others begin.
  private static var plainLength: Int { 25 }

  /// A random number of the run of the server at which the writer waits.
  package var origin: UInt64
  /// The number of the write at its origin.
  package var serial: UInt64
  package let body: Body

  package init(_ body: Body = .command(), origin: UInt64 = 0, serial: UInt64 = 0) {
    (self.body, self.origin, self.serial) = (body, origin, serial)
  }

  package var key: Key? { if case .command(let key, _) = self.body { key } else { nil } }
  package var fence: Fence? { if case .command(_, let fence) = self.body { fence } else { nil } }
  var timer: Stamp? { if case .timer(let due) = self.body { due } else { nil } }

  /// Whether it has a command of the library, which the machine never sees.
  var isForLibrary: Bool {
    switch self.body {
    case .command, .timer: false
    case .coordination, .leaseExtension, .report, .application, .comparison, .undoNotice,
      .keyEviction:
      true
    }
  }

  /// All forms but the plain one need the state beside the machine.
  var form: Form {
    switch self.body {
    case .command(nil, let fence): fence == nil ? .plain : .fence
    case .command(let key?, nil): key.keysMax == nil ? .key : .keyWithLimit
    case .command(let key?, _?): key.keysMax == nil ? .keyAndFence : .keyWithLimitAndFence
    case .coordination: .coordination
    case .leaseExtension: .leaseExtension
    case .timer, .comparison: .timer
    case .undoNotice: .undoNotice
    case .keyEviction: .keyEviction
    case .report: .report
    case .application: .application
    }
  }
}

extension WriteEnvelope {
  /// Reads the envelope, and leaves the reader before the command.
  package init(from reader: inout PayloadReader) throws {
    var unknown: ClusterError { .init(.unsupported, "the envelope has an unknown form") }
    guard try reader.read(UInt64.self) == PayloadReader.envelopeMark,
      let form = Form(rawValue: try reader.read())
    else { throw unknown }
    self.origin = try reader.read()
    self.serial = try reader.read()
    switch form {
    case .plain: self.body = .command()
    case .fence: self.body = try .command(fence: Fence(from: &reader))
    case .key, .keyWithLimit:
      self.body = try .command(key: Key(from: &reader, hasLimit: form == .keyWithLimit))
    case .keyAndFence, .keyWithLimitAndFence:
      let key = try Key(from: &reader, hasLimit: form == .keyWithLimitAndFence)
      self.body = try .command(key: key, fence: Fence(from: &reader))
    case .coordination: self.body = try .coordination(Coordination.decode(reader))
    case .leaseExtension: self.body = try .leaseExtension(Coordination.decode(reader))
    case .timer:
      let due: Stamp = try reader.readStamp()
      self.body = try ComparisonEntry(due, from: &reader).map(Body.comparison) ?? .timer(due)
    case .undoNotice: self.body = .undoNotice
    case .keyEviction:
      self.body = try .keyEviction(
        KeyEviction(sparedTime: reader.read(), lastExpiry: reader.readTime()))
    case .report:
      self.body = try .report(EffectReport(reader.readStamp(), failure: reader.readOptionalText()))
    case .application: self.body = try .application(reader.readApplicationEntry())
    case .change: throw unknown
    }
  }

  /// Reads the most frequent envelope quickly, the plain one; `nil`, reading nothing, for others.
  static func readPlain(from reader: inout PayloadReader) -> (origin: UInt64, serial: UInt64)? {
    let plain = reader.withUnsafeBytes { bytes -> (UInt64, UInt64)? in
      guard bytes.count >= Self.plainLength, bytes[Self.formOffset] == Form.plain.rawValue else {
        return nil
      }
      let (origin, serial) = bytes.loadUnaligned(
        fromByteOffset: Self.originOffset, as: (UInt64, UInt64).self)
      return (UInt64(littleEndian: origin), UInt64(littleEndian: serial))
    }
    if plain != nil { _ = try? reader.take(Self.plainLength) }
    return plain
  }

  func write(to writer: inout PayloadWriter) {
    withUnsafeTemporaryAllocation(byteCount: Self.plainLength, alignment: 8) { head in
      head.storeBytes(of: PayloadReader.envelopeMark.littleEndian, as: UInt64.self)
      head[Self.formOffset] = self.form.rawValue
      head.storeBytes(
        of: self.origin.littleEndian, toByteOffset: Self.originOffset, as: UInt64.self)
      head.storeBytes(
        of: self.serial.littleEndian, toByteOffset: Self.serialOffset, as: UInt64.self)
      writer.write(UnsafeRawBufferPointer(head))
    }
    switch self.body {
    case .command(let key, let fence):
      key?.write(to: &writer)
      fence?.write(to: &writer)
    case .coordination(let command), .leaseExtension(let command):
      Coordination.encode(command, into: &writer)
    case .timer(let due): writer.write(due)
    case .report(let report):
      writer.write(report.effect)
      writer.write(optional: report.failure)
    case .application(let entry): writer.write(entry)
    case .comparison(let entry): entry.write(to: &writer)
    case .undoNotice: break
    case .keyEviction(let eviction):
      writer.write(eviction.sparedTime)
      writer.write(eviction.lastExpiry.nanoseconds)
    }
  }
}

extension WriteEnvelope.Key {
  fileprivate init(from reader: inout PayloadReader, hasLimit: Bool) throws {
    try self.init(text: reader.read(), fingerprint: reader.read(), lifetime: reader.read())
    guard hasLimit else { return }
    let keysMax = Int(try reader.read(UInt32.self))
    guard KeyTable.keysMaxRange.contains(keysMax) else {
      throw ClusterError(.unsupported, "the envelope has a limit of \(keysMax) keys")
    }
    self.keysMax = keysMax
  }

  fileprivate func write(to writer: inout PayloadWriter) {
    writer.write(self.text)
    writer.write(self.fingerprint)
    writer.write(self.lifetime)
    if let keysMax { writer.write(UInt32(keysMax)) }
  }
}

extension WriteEnvelope.Fence {
  fileprivate init(from reader: inout PayloadReader) throws {
    try self.init(name: reader.read(), token: reader.read())
  }

  fileprivate func write(to writer: inout PayloadWriter) {
    writer.write(self.name)
    writer.write(self.token)
  }
}
