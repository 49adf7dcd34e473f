import RaftConcurrency

extension StateMachine where Command: Codable {
  /// Writes the command in the library's layout for `Codable` types; see `docs/guide/state.md`.
  ///
  /// A command is rejected if it is nested more than 256 levels deep, or cannot be decoded whole.
  public static func encode(_ command: Command, into writer: inout PayloadWriter) {
    let start = writer.buffer.count
    guard writer.append(command, depthMax: ItemLayout.depthMax) else { return }
    writer.readBack(Command.self, from: start) {
      _ = try Self.decode($0.rejectingUnknownFields(of: Self.self))
    }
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
  /// Returns a copy of the machine, which is encoded while further commands are applied; a class is
  /// encoded at once.
  ///
  /// The snapshot is abandoned unless it can be decoded. The arrays, sets, dictionaries and sorted
  /// maps of a copy are encoded, checked and written in pieces.
  public mutating func freeze() async throws -> any FrozenState {
    let origin = SnapshotOrigin(
      machineVersion: Self.version, initial: InitialStates.item(of: Self.self))
    guard Self.self is AnyObject.Type else {
      InitialStates.noteCopied(Self.self)
      return CodableState.copied(self, origin, InitialStates.current.get())
    }
    var writer = PayloadWriter()
    _ = writer.append(self)
    return CodableState<Self>.encoded(writer, origin)
  }

  /// Decodes the machine from a snapshot of ``freeze()``.
  ///
  /// A property that a build of a lower ``StateMachine/version`` did not have gets its initial
  /// value, or inside an optional or a collection that of ``DefaultsProviding/defaults``. An unknown
  /// one from a build of a higher version is dropped only if it still has its initial value.
  public mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var stored = RereadableSnapshot(behind: content)
    var reader =
      if let stored { try await stored.readToEnd(content) } else { try await content.readToEnd() }
    let origin = try SnapshotOrigin(following: reader)
    let writerVersion = origin?.machineVersion ?? 1
    let initial = try origin?.initial.map { try ItemSource($0, $0.indices) }
    let isNewer = writerVersion > Self.version
    if isNewer ? initial != nil : snapshot.membership.membership?.terms.checksFields == true {
      reader = reader.rejectingUnknownFields(of: Self.self)
    }
    // A missing optional would be decoded as `nil`, whatever its initial value is.
    if writerVersion < Self.version, let initial, let bytes = InitialStates.item(of: Self.self) {
      let own = try ItemSource(bytes, bytes.indices)
      for path in own.paths(missingIn: initial) {
        var copy = reader
        guard let bytes = try copy.item().adding(path, from: own) else { continue }
        reader = PayloadReader(bytes).rejectingUnknownFields(of: Self.self)
        stored = nil
      }
    }
    if let stored {
      let (count, checksFields) = (reader.count, reader.rejectsUnknownFields)
      if let state = Self.decode(&reader, discardStep: stored.discardStep) {
        self = state
        return
      }
      reader = try await stored.reread(last: count)
      if checksFields { reader = reader.rejectingUnknownFields(of: Self.self) }
    }
    // Each missing property costs another pass, so passes are limited: a large dictionary could
    // need one for each element.
    var passes = 0
    let fields = writerVersion < Self.version ? NewFields() : nil
    while true {
      passes += 1
      do {
        var attempt = reader
        let state = try attempt.decode(
          Self.self, droppingFieldsOf: isNewer ? initial : nil, adding: fields)
        if reader.rejectsUnknownFields || fields?.hasAdded != true {
          self = state
          return
        }
      } catch DecodingError.keyNotFound(let key, let context) {
        let path = (context.codingPath + [key]).map(\.stringValue)
        guard writerVersion < Self.version, passes <= 100,
          let bytes = try self.adding(path, to: &reader)
        else {
          throw Self.missing(
            key, in: context.codingPath, of: fields?.incompleteType, writerVersion: writerVersion)
        }
        reader = PayloadReader(bytes)
      }
      // Otherwise a renamed property would be reset.
      reader = reader.rejectingUnknownFields(of: Self.self)
    }
  }

  /// Decodes a state while the memory of its bytes is freed; `nil` if that fails for any reason.
  private static func decode(_ reader: inout PayloadReader, discardStep: Int) -> Self? {
    defer { reader = PayloadReader([]) }
    guard let items = try? reader.item() else { return nil }
    items.discardStep = discardStep
    return try? reader.decode(Self.self, from: items)
  }

  /// The snapshot with this machine's value of a property; `nil` if it has none there.
  private func adding(_ path: [String], to snapshot: inout PayloadReader) throws -> [UInt8]? {
    var own: [UInt8] = []
    _ = try ItemWriter.append(self, to: &own)
    return try snapshot.item().adding(path, from: ItemSource(own, own.indices))
  }

  private static func missing(
    _ key: any CodingKey, in path: [any CodingKey], of owner: Any.Type?, writerVersion: Int
  ) -> DecodingError {
    let name = (path.suffix(16) + [key]).map(\.stringValue).joined(separator: ".")
    let advice =
      if writerVersion > Self.version {
        "use a build of version \(writerVersion), which wrote the snapshot"
      } else if writerVersion == Self.version {
        "to add a property, raise the state machine's version, and change the property only under "
          + "that ApplyContext.version"
      } else {
        "the default of a new property is unknown inside an optional, an enum or a collection; "
          + (owner.map { "conform \($0) to DefaultsProviding, or " } ?? "")
          + "make the property optional"
      }
    let text = "the snapshot of \(Self.self) has no \"\(name)\": \(advice)"
    return .keyNotFound(key, .init(codingPath: path, debugDescription: text))
  }
}

extension PayloadReader {
  /// Writes the snapshot of a `Codable` machine as JSON, piece by piece; `false`, without any
  /// output, for other bytes.
  package func writeStateAsJSON(to output: (String) -> Void) -> Bool {
    var rest = self
    guard let state = try? rest.item(),
      rest.isAtEnd || (try? rest.decode(SnapshotOrigin.self)) != nil && rest.isAtEnd
    else { return false }
    state.writeJSON(to: output)
    return true
  }
}

/// A trailer after the state in a snapshot, which describes the build that wrote it.
private struct SnapshotOrigin: Codable {
  let machineVersion: Int
  /// The encoded initial state of that build, if it is known.
  let initial: [UInt8]?
}

extension SnapshotOrigin {
  init?(following state: PayloadReader) throws {
    var rest = state
    _ = try rest.item()
    guard let origin = try? rest.decode(Self.self) else { return nil }
    self = origin
  }

  func write(to writer: inout PayloadWriter) {
    if self.machineVersion > 1 || self.initial != nil { writer.encode(self) }
  }
}

/// A frozen `Codable` machine.
private enum CodableState<Machine: StateMachine & Codable>: FrozenState {
  case copied(Machine, SnapshotOrigin, InitialStates?)
  case encoded(PayloadWriter, SnapshotOrigin)

  func write(to sink: SnapshotSink) async throws {
    var stream = SnapshotStream(to: sink, of: Machine.self)
    guard case .copied(let machine, let origin, let states) = self,
      states?.unstreamed.withLock({ $0.contains(ObjectIdentifier(Machine.self)) }) != true
    else {
      _ = try await stream.finish(with: self.content(for: sink))
      return
    }
    var trailer = sink.makeWriter()
    origin.write(to: &trailer)
    do {
      try await stream.write(machine, followedBy: trailer.checked())
    } catch is SnapshotStream.Unsuitable {
      let content = try self.content(for: sink)
      states?.unstreamed.withLock { _ = $0.insert(ObjectIdentifier(Machine.self)) }
      guard try await stream.finish(with: content) else {
        throw EncodingError.unwritable(
          "\(Machine.self) cannot be encoded in pieces; its next snapshot is encoded in memory")
      }
    }
  }

  /// Encodes the whole snapshot in memory, and checks that it can be decoded.
  private func content(for sink: SnapshotSink) throws -> [UInt8] {
    var writer = sink.makeWriter()
    switch self {
    case .copied(let machine, _, _): _ = writer.append(machine)
    case .encoded(let encoded, _):
      writer.buffer = try encoded.checked()
      do {
        if writer.writesLegacyEncoding { try writer.convertToReleasedForm(from: 0) }
      } catch {
        throw EncodingError.unwritable("\(Machine.self): \(error)")
      }
    }
    writer.readBack(Machine.self, from: 0) {
      try $0.rejectingUnknownFields(of: Machine.self).check(Machine.self)
    }
    switch self {
    case .copied(_, let origin, _), .encoded(_, let origin): origin.write(to: &writer)
    }
    return try writer.checked()
  }
}
