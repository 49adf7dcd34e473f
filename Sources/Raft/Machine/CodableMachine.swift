extension StateMachine where Command: Codable {
  /// Writes the command in the library's layout for `Codable` types; see <doc:StateMachines>.
  ///
  /// A command is rejected if it is nested more than 256 levels deep, or cannot be decoded whole.
  public static func encode(_ command: Command, into writer: inout PayloadWriter) {
    let start = writer.buffer.count
    guard writer.append(command, depthMax: ItemLayout.depthMax) else { return }
    writer.readBackCommand(of: Self.self, from: start)
  }

  /// Reads a command that the default of ``StateMachine/encode(_:into:)`` wrote.
  public static func decode(_ payload: PayloadReader) throws -> Command {
    var payload = payload
    payload.machine = Self.self
    let command = try payload.decode(Command.self)
    guard payload.isAtEnd else {
      throw DecodingError.unreadable("\(payload.count) bytes follow the command")
    }
    return command
  }
}

extension StateMachine where Self: Codable {
  /// Returns a copy of the machine, which is encoded while commands go on; a class is encoded at once.
  ///
  /// The snapshot is abandoned unless it can be decoded whole, so the encoded state and a decoded
  /// copy are in memory for a moment.
  public mutating func freeze() async throws -> any FrozenState {
    guard Self.self is AnyObject.Type else { return CodableState.copied(self) }
    var writer = PayloadWriter()
    _ = writer.append(self)
    return CodableState<Self>.encoded(writer)
  }

  /// Decodes the machine from a snapshot of ``freeze()``.
  public mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var reader = try await content.readToEnd()
    self = try reader.decode()
  }
}

/// A machine at one moment.
private enum CodableState<Machine: StateMachine & Codable>: FrozenState {
  case copied(Machine)
  case encoded(PayloadWriter)

  func write(to sink: SnapshotSink) async throws {
    try await sink.write { writer in
      switch self {
      case .copied(let machine): _ = writer.append(machine)
      case .encoded(let encoded):
        writer.buffer = try encoded.checked()
        do {
          if writer.writesReleasedForm { try writer.convertToReleasedForm(from: 0) }
        } catch {
          throw EncodingError.unwritable("\(Machine.self): \(error)")
        }
      }
      writer.readBack(Machine.self, from: 0) {
        try $0.rejectingUnknownFields(of: Machine.self).check(Machine.self)
      }
    }
  }
}
