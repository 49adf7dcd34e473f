import Raft
import RaftCollections

extension SessionTable {
  /// Stands for a discarded response; a Codable value never begins with it.
  private static var discarded: UInt8 { 0 }

  /// Writes the sessions in their order, in pieces with their length before each; an empty one ends
  /// them.
  func write(to sink: SnapshotSink) async throws {
    var piece = PayloadWriter()
    for id in self.order {
      guard let session = self.parts[Self.part(of: id)][id] else { continue }
      // A piece holds whole sessions. Only a table that is not limited yet has such a large one.
      guard session.responses.reduce(0, { $0 + $1.bytes }) <= Self.bytesMax else {
        throw EncodingError.invalidValue(
          id, .init(codingPath: [], debugDescription: "the responses of a session are too large"))
      }
      piece.write(id)
      piece.write(session.lifetime)
      piece.write(session.lastUse.nanoseconds)
      piece.write(session.settled)
      piece.write(UInt8(session.responses.count))
      for response in session.responses {
        piece.write(response.serial)
        piece.write(response.fingerprint)
        piece.write(try await self.encoded(response.response))
      }
      if piece.bytes.count >= 1 << 16 {
        try await sink.write(piece: piece)
        piece = PayloadWriter()
      }
    }
    if !piece.bytes.isEmpty { try await sink.write(piece: piece) }
    try await sink.write { $0.write(UInt32(0)) }
  }

  /// The bytes of a response, which were read back.
  ///
  /// If that fails, the response is left out; while a member could not read such a snapshot, the
  /// error abandons it.
  private func encoded(_ response: Response?) async throws -> [UInt8] {
    guard let response else { return [Self.discarded] }
    do {
      // In a check of its own, a failure does not abandon the snapshot.
      return try await SnapshotEncoding.checking {
        var writer = PayloadWriter()
        writer.encode(response: response)
        return writer.bytes
      }
    } catch {
      guard self.isLimited else { throw error }
      return [Self.discarded]
    }
  }

  /// Adds the sessions of a piece.
  mutating func read(_ piece: PayloadReader) throws {
    let sessions: [(UInt64, Session)]
    do {
      sessions = try self.sessions(in: piece) { reader in
        guard reader.withUnsafeBytes(\.first) == Self.discarded else {
          var attempt = reader
          do {
            return .some(try reader.decode(Response.self))
          } catch DecodingError.keyNotFound {
            // Another build wrote it. Its serial stays, so the command is not applied again.
            _ = try attempt.describeValue(byteLimit: 0)
            reader = attempt
            return nil
          }
        }
        _ = try reader.read(UInt8.self)
        return nil
      }
    } catch {
      // Of a response that it could not encode, release 0.2.0 wrote only the layout's version.
      let salvaged = try? self.sessions(in: piece) { reader in
        guard try reader.read(UInt8.self) == 1 else { throw error }
        return nil
      }
      guard let salvaged, salvaged.allSatisfy(\.1.isPlausible) else { throw error }
      sessions = salvaged
    }
    for (id, session) in sessions {
      self.add(id, session)
      for response in session.responses { self.note(response, of: id) }
    }
  }

  private func sessions(
    in piece: PayloadReader, response: (inout PayloadReader) throws -> Response?
  ) throws -> [(UInt64, Session)] {
    var reader = piece
    var sessions: [(UInt64, Session)] = []
    while !reader.isAtEnd {
      let id = try reader.read(UInt64.self)
      var session = Session(
        lifetime: try reader.read(), lastUse: Timestamp(nanoseconds: try reader.read()),
        settled: try reader.read())
      for _ in 0..<(try reader.read(UInt8.self)) {
        session.responses.append(
          self.respond(try reader.read(), fingerprint: try reader.read(), try response(&reader)))
      }
      sessions.append((id, session))
    }
    return sessions
  }
}

extension SessionTable.Session {
  /// Whether commands can have led to it, which distinguishes it from misread bytes.
  fileprivate var isPlausible: Bool {
    self.responses.isEmpty
      ? self.settled == 0
      : self.responses.allSatisfy { $0.serial &- self.settled < SessionTable.window }
  }
}
