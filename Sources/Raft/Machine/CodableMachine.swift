import RaftConcurrency

extension StateMachine where Command: Codable {
  /// Writes the command in the library's layout for `Codable` types; see `docs/guide/state.md`.
  ///
  /// A command is rejected if it is nested more than 256 levels deep, cannot be decoded whole, or
  /// would lose a stored property.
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
  /// Returns a copy of the machine, which is encoded while further commands are applied.
  ///
  /// A machine that is an object, or whose type can contain one, is encoded at once.
  ///
  /// The snapshot is abandoned unless it can be decoded with all its stored properties. The arrays,
  /// sets, dictionaries and sorted maps of a copy are encoded, checked and written in pieces.
  public mutating func freeze() async throws -> any FrozenState {
    let origin = SnapshotOrigin(
      machineVersion: Self.version, initial: InitialStates.item(of: Self.self))
    guard TypeLayout(Self.self).mayHoldObjects else {
      InitialStates.noteCopied(Self.self)
      return CodableState.copied(self, origin, InitialStates.current.get())
    }
    var writer = PayloadWriter()
    writer.checksFields = true
    _ = writer.append(self)
    return CodableState<Self>.encoded(writer, origin)
  }

  /// Decodes the machine from a snapshot of ``freeze()``.
  ///
  /// A property that the writing build did not have gets its initial value, or inside an optional
  /// or a collection that of ``DefaultsProviding/defaults``, unless that build has a higher
  /// ``StateMachine/version``. An unknown property is dropped only in a rollback: if it still has its
  /// initial value, the writing build has no lower version, and no property is missing.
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
    let own = try InitialStates.item(of: Self.self).map { try ItemSource($0, $0.indices) }
    // A build that adds one property and drops another has renamed it.
    var droppable = writerVersion < Self.version ? nil : initial
    // A missing optional would be decoded as `nil`, whatever its initial value is. But a stored
    // `nil` has no key either, so without the writer's list only a lower version shows a new one.
    if !isNewer, let initial, let own, origin?.nilPaths != nil || writerVersion < Self.version {
      let nilPaths = Set(origin?.nilPaths ?? [])
      for path in NewFields.paths(of: Self.self, in: own, missingIn: initial)
      where !nilPaths.contains(path) {
        var copy = reader
        guard let bytes = try copy.item().adding(path, from: own) else { continue }
        reader = PayloadReader(bytes).rejectingUnknownFields(of: Self.self)
        (stored, droppable) = (nil, nil)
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
    let fields = isNewer ? nil : NewFields()
    while true {
      passes += 1
      do {
        var attempt = reader
        let state = try attempt.decode(Self.self, droppingFieldsOf: droppable, adding: fields)
        if fields?.hasAdded != true || reader.rejectsUnknownFields && droppable == nil {
          self = state
          return
        }
      } catch DecodingError.keyNotFound(let key, let context) {
        let path = (context.codingPath + [key]).map(\.stringValue)
        guard !isNewer, passes <= 100, let bytes = try self.adding(path, from: own, to: &reader)
        else {
          throw Self.missing(
            key, in: context.codingPath, of: fields?.incompleteType, writerVersion: writerVersion)
        }
        reader = PayloadReader(bytes)
      }
      // Otherwise a renamed property would be reset.
      reader = reader.rejectingUnknownFields(of: Self.self)
      droppable = nil
    }
  }

  /// Decodes a state while the memory of its bytes is freed; `nil` if that fails for any reason.
  private static func decode(_ reader: inout PayloadReader, discardStep: Int) -> Self? {
    defer { reader = PayloadReader([]) }
    guard let items = try? reader.item() else { return nil }
    items.discardStep = discardStep
    return try? reader.decode(Self.self, from: items)
  }

  /// The snapshot with a property's value in the initial state, or in this machine if that state is
  /// unknown; `nil` if it has none there.
  private func adding(_ path: [String], from initial: ItemSource?, to snapshot: inout PayloadReader)
    throws -> [UInt8]?
  {
    if let initial { return try snapshot.item().adding(path, from: initial) }
    var own: [UInt8] = []
    try ItemWriter.append(self, to: &own)
    return try snapshot.item().adding(path, from: ItemSource(own, own.indices))
  }

  private static func missing(
    _ key: any CodingKey, in path: [any CodingKey], of owner: Any.Type?, writerVersion: Int
  ) -> DecodingError {
    let name = (path.suffix(16) + [key]).map(\.stringValue).joined(separator: ".")
    let advice =
      if writerVersion > Self.version {
        "use a build of version \(writerVersion), which wrote the snapshot"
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
  /// The keys that lead to each property which is `nil` in that state, if they are known.
  var nilPaths: [[String]]?
}

extension SnapshotOrigin {
  init?(following state: PayloadReader) throws {
    var rest = state
    _ = try rest.item()
    guard let origin = try? rest.decode(Self.self) else { return nil }
    self = origin
  }

  /// Writes the trailer, and finds its ``nilPaths`` only now, so that commands need not wait.
  func write(of machine: (some Decodable).Type, to writer: inout PayloadWriter) {
    guard self.machineVersion > 1 || self.initial != nil else { return }
    var origin = self
    origin.nilPaths = self.initial.flatMap { NewFields.nilPaths(of: machine, in: $0) }
    writer.encode(origin)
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
      _ = try await stream.finish(with: self.content())
      return
    }
    var trailer = PayloadWriter()
    origin.write(of: Machine.self, to: &trailer)
    do {
      try await stream.write(machine, followedBy: trailer.checked())
    } catch is SnapshotStream.Unsuitable {
      let content = try self.content()
      states?.unstreamed.withLock { _ = $0.insert(ObjectIdentifier(Machine.self)) }
      guard try await stream.finish(with: content) else {
        throw EncodingError.unwritable(
          "\(Machine.self) cannot be encoded in pieces; its next snapshot is encoded in memory")
      }
    }
  }

  /// Encodes the whole snapshot in memory, and checks that it can be decoded.
  private func content() throws -> [UInt8] {
    var writer = PayloadWriter()
    writer.checksFields = true
    switch self {
    case .copied(let machine, _, _): _ = writer.append(machine)
    case .encoded(let encoded, _): writer.buffer = try encoded.checked()
    }
    writer.readBack(Machine.self, from: 0) {
      try $0.rejectingUnknownFields(of: Machine.self).check(Machine.self)
    }
    switch self {
    case .copied(_, let origin, _), .encoded(_, let origin):
      origin.write(of: Machine.self, to: &writer)
    }
    return try writer.checked()
  }
}
