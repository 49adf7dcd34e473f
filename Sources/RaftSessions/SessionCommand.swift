public import Raft

/// A client session: the index of the log entry that opened it.
public struct SessionID: Hashable, Sendable, CustomStringConvertible {
  /// The number.
  public let rawValue: UInt64

  /// Refers to a session.
  public init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  /// The number.
  public var description: String { "\(self.rawValue)" }
}

/// What a ``SessionMachine`` applies: commands of its machine, with or without a session.
public enum SessionCommand<Command: Sendable>: Sendable {
  /// A command without a session; a retry is applied again.
  case plain(Command)
  /// Opens a session, which expires after this time without a command; the response is its number.
  case open(lifetime: Duration)
  /// A command that is applied once, however often it arrives.
  case once(Command, Place)
  /// Ends a session.
  case close(SessionID)

  /// A command's position in a session.
  public struct Place: Hashable, Sendable {
    /// The session.
    public var session: SessionID
    /// The command's number; every command of the session has another one, from 0 on.
    public var serial: UInt64
    /// The lowest number whose response the client still waits for; responses before it are
    /// forgotten.
    public var settled: UInt64
    /// Whether to ask only for the response that is kept under this number; nothing is applied.
    ///
    /// A client sets it after a retry got ``SessionRefusal/serialReused`` because the command was
    /// encoded differently.
    public var isLookup = false
    /// A hash of the encoded command, by which two clients of one session are found out.
    @usableFromInline var fingerprint: UInt64 = 0

    /// Creates a position.
    public init(_ session: SessionID, serial: UInt64, settled: UInt64) {
      self.session = session
      self.serial = serial
      self.settled = settled
    }
  }
}

/// The response of a ``SessionMachine``.
public enum SessionResponse<Response: Sendable>: Sendable {
  /// The machine's response; for a retried command, the original response.
  case done(Response)
  /// The session is open.
  case opened(SessionID)
  /// The session is closed.
  case closed
  /// This request was not applied; the reason says whether an earlier attempt was.
  case refused(SessionRefusal)
}

/// Why a command of a session was not applied.
@nonexhaustive
public enum SessionRefusal: String, Hashable, Sendable, Codable {
  /// The session has expired, was closed, or was never opened.
  case unknownSession
  /// The client has said that it does not wait for this command any more.
  case alreadySettled
  /// A command with this number but other bytes was applied: two clients use one session, or the
  /// machine encodes equal commands differently (see ``SessionCommand/Place/isLookup``).
  case serialReused
  /// The client waits for too many commands at once; there may be 64, or one while the servers keep
  /// very many responses.
  case tooFarAhead
  /// A million sessions are open.
  case tooManySessions
  /// An earlier attempt was applied, but its response was too large to keep, or cannot be stored.
  case responseDiscarded
  /// A lookup found that no command with this number was applied so far.
  case unknownSerial
}

// MARK: Codable, for clients that send these messages over a protocol of their own

extension SessionID: Codable {
  /// Reads the number.
  public init(from decoder: any Decoder) throws {
    self.init(try decoder.singleValueContainer().decode(UInt64.self))
  }

  /// Writes the number.
  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(self.rawValue)
  }
}

extension SessionCommand: Codable where Command: Codable {}

extension SessionCommand.Place: Codable {
  // The servers calculate the fingerprint.
  private enum CodingKeys: CodingKey {
    case session
    case serial
    case settled
    case isLookup
  }

  /// Reads a position.
  public init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: CodingKeys.self)
    self.init(
      try values.decode(SessionID.self, forKey: .session),
      serial: try values.decode(UInt64.self, forKey: .serial),
      settled: try values.decode(UInt64.self, forKey: .settled))
    self.isLookup = try values.decodeIfPresent(Bool.self, forKey: .isLookup) ?? false
  }

  /// Writes a position; ``isLookup`` only if it is set.
  public func encode(to encoder: any Encoder) throws {
    var values = encoder.container(keyedBy: CodingKeys.self)
    try values.encode(self.session, forKey: .session)
    try values.encode(self.serial, forKey: .serial)
    try values.encode(self.settled, forKey: .settled)
    if self.isLookup { try values.encode(true, forKey: .isLookup) }
  }
}

extension SessionResponse: Codable where Response: Codable {}

// MARK: Bytes in the log

extension SessionMachine {
  /// The first bytes of what a machine without sessions does not know.
  ///
  /// Its own commands are written as they are, so that a log from before the sessions stays readable,
  /// also by earlier versions.
  @inlinable static var mark: UInt64 { sessionMark }

  @usableFromInline
  enum Kind {
    @inlinable static var open: UInt8 { 1 }
    @inlinable static var once: UInt8 { 2 }
    @inlinable static var close: UInt8 { 3 }
  }

  /// Writes a command for the log.
  @inlinable
  public static func encode(
    _ command: SessionCommand<Machine.Command>, into writer: inout PayloadWriter
  ) {
    switch command {
    case .plain(let command):
      let start = writer.bytes.count
      Machine.encode(command, into: &writer)
      let isMarked = writer.bytes.withUnsafeBytes { bytes in
        bytes.count >= start + 8
          && bytes.loadUnaligned(fromByteOffset: start, as: UInt64.self).littleEndian == self.mark
      }
      // Such a command would be read as one of a session.
      if isMarked { writer.encode(MarkedCommand()) }
    case .open(let lifetime):
      writer.write(self.mark)
      writer.write(Kind.open)
      writer.write(self.nanoseconds(lifetime))
    case .once(let command, let position):
      writer.write(self.mark)
      // Release 0.2.0 reads a lookup as closing a session that does not exist, which has the same
      // effect on the table.
      writer.write(position.isLookup ? Kind.close : Kind.once)
      if position.isLookup { writer.write(UInt64.max) }
      writer.write(position.session.rawValue)
      writer.write(position.serial)
      writer.write(position.settled)
      // Servers of every release recognize a retry by its bytes.
      let wasCanonical = writer.isCanonical
      writer.isCanonical = true
      Machine.encode(command, into: &writer)
      writer.isCanonical = wasCanonical
    case .close(let session):
      writer.write(self.mark)
      writer.write(Kind.close)
      writer.write(session.rawValue)
    }
  }

  @usableFromInline
  static func nanoseconds(_ lifetime: Duration) -> UInt64 {
    UInt64(clamping: lifetime.nanoseconds)
  }

  /// Whether the command has this fingerprint in the form of this release or of an earlier one.
  @usableFromInline
  static func canEncode(_ command: Machine.Command, to fingerprint: UInt64) -> Bool {
    [false, true].contains { isReleased in
      var writer = PayloadWriter()
      writer.isCanonical = true
      writer.reproducesReleasedForm = isReleased
      Machine.encode(command, into: &writer)
      return writer.bytes.withUnsafeBytes(Fingerprint.of) == fingerprint
    }
  }

  /// Reads a command from the log.
  @inlinable
  public static func decode(
    _ payload: PayloadReader
  ) throws -> SessionCommand<Machine.Command> {
    var reader = payload
    guard payload.count > 8, try reader.read(UInt64.self) == self.mark else {
      return .plain(try Machine.decode(payload))
    }
    switch try reader.read(UInt8.self) {
    case Kind.open:
      return .open(lifetime: .nanoseconds(Int64(clamping: try reader.read(UInt64.self))))
    case Kind.once:
      return try self.decodeOnce(&reader, isLookup: false)
    case Kind.close:
      let session = try reader.read(UInt64.self)
      guard session == .max, !reader.isAtEnd else { return .close(SessionID(session)) }
      return try self.decodeOnce(&reader, isLookup: true)
    case let kind:
      throw DecodingError.dataCorrupted(
        .init(codingPath: [], debugDescription: "kind \(kind) of session commands is unknown"))
    }
  }

  @inlinable
  static func decodeOnce(
    _ reader: inout PayloadReader, isLookup: Bool
  ) throws -> SessionCommand<Machine.Command> {
    var position = SessionCommand<Machine.Command>.Place(
      SessionID(try reader.read()), serial: try reader.read(), settled: try reader.read())
    position.isLookup = isLookup
    position.fingerprint = reader.withUnsafeBytes(Fingerprint.of)
    return .once(try Machine.decode(reader), position)
  }
}

/// Its encoding always fails, so the command is rejected with `WriteError.notEncodable`.
@usableFromInline
struct MarkedCommand: Encodable {
  @usableFromInline init() {}

  @usableFromInline
  func encode(to encoder: any Encoder) throws {
    throw EncodingError.invalidValue(
      self,
      .init(
        codingPath: [],
        debugDescription: "the command begins with the bytes that mark commands of sessions"))
  }
}

/// A hash that is the same on every server.
@usableFromInline
package enum Fingerprint {
  @usableFromInline
  package static func of(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
    var hash = UInt64(bytes.count) &* 0x9E37_79B9_7F4A_7C15
    var position = 0
    while position + 8 <= bytes.count {
      self.mix(bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self).littleEndian, &hash)
      position += 8
    }
    var rest: UInt64 = 0
    while position < bytes.count {
      rest = rest << 8 | UInt64(bytes[position])
      position += 1
    }
    self.mix(rest, &hash)
    return hash
  }

  private static func mix(_ word: UInt64, _ hash: inout UInt64) {
    let (high, low) = (hash ^ word).multipliedFullWidth(by: 0xD6E8_FEB8_6659_FD93)
    hash = high ^ low
  }
}

/// The first bytes of commands and snapshots with sessions.
@inlinable var sessionMark: UInt64 { 0x4E_4F_49_53_53_45_53_F5 }
