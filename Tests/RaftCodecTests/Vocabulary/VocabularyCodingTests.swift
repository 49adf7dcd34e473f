import RaftCodec
import RaftEngine
import TestNetwork
import Testing

@Suite("Vocabulary")
struct VocabularyCodingTests {
  /// Writes random values, reads them back, and disturbs the bytes.
  private func check<Value: Equatable>(
    seed: UInt64, _ draw: (inout RandomVocabulary) -> Value,
    _ write: (inout ByteWriter, Value) -> Void,
    _ read: (inout ByteReader) throws -> Value,
    sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    func decode(_ bytes: [UInt8]) throws {
      var reader = ByteReader(bytes)
      _ = try read(&reader)
    }
    var vocabulary = RandomVocabulary(seed: seed)
    for round in 0..<60 {
      let value = draw(&vocabulary)
      var writer = ByteWriter()
      write(&writer, value)
      var reader = ByteReader(writer.bytes)
      #expect(try read(&reader) == value, sourceLocation: sourceLocation)
      #expect(reader.remaining == 0, sourceLocation: sourceLocation)
      expectEveryPrefixRejected(of: writer.bytes, sourceLocation: sourceLocation, decode)
      disturb(writer.bytes, seed: UInt64(round), rounds: 40, decode)
    }
  }

  @Test("Positions in time and log come back as they were")
  func positions() throws {
    try self.check(seed: 1, { $0.leader() }, { $0.write($1) }, { try $0.readLeaderID() })
    try self.check(seed: 2, { $0.vote() }, { $0.write($1) }, { try $0.readVote() })
    try self.check(seed: 3, { $0.logID() }, { $0.write($1) }, { try $0.readLogID() })
    try self.check(
      seed: 4, { $0.maybe { $0.logID() } }, { $0.write($1) }, { try $0.readOptionalLogID() })
    try self.check(
      seed: 5, { $0.maybe { $0.vote() } }, { $0.write($1) }, { try $0.readOptionalVote() })
  }

  @Test("Identities come back as they were")
  func identities() throws {
    try self.check(seed: 6, { $0.node() }, { $0.write($1) }, { try $0.readNodeID() })
    try self.check(
      seed: 7, { $0.maybe { $0.incarnation() } }, { $0.write($1) },
      { try $0.readOptionalIncarnation() })
    try self.check(
      seed: 8, { $0.maybe { $0.cluster() } }, { $0.write($1) }, { try $0.readOptionalClusterID() })
  }

  @Test("Members and memberships come back as they were")
  func memberships() throws {
    try self.check(seed: 9, { $0.member($0.node()) }, { $0.write($1) }, { try $0.readMember() })
    try self.check(seed: 10, { $0.membership() }, { $0.write($1) }, { try $0.readMembership() })
    try self.check(
      seed: 11, { $0.loggedMembership() }, { $0.write($1) }, { try $0.readLoggedMembership() })
  }

  @Test("What a snapshot stands for comes back as it was")
  func snapshotMeta() throws {
    try self.check(seed: 12, { $0.snapshotMeta() }, { $0.write($1) }, { try $0.readSnapshotMeta() })
  }

  @Test("A term or index that leaves no room to count on is rejected")
  func limits() {
    var writer = ByteWriter()
    writer.write(UInt64(1) << 63)
    var term = ByteReader(writer.bytes)
    let explanation = "9223372036854775808 is too large: it must be below 2^63"
    #expect(
      rejection { try term.readTerm() }
        == CodecError(.invalid(explanation), in: "a term", at: 0))
    var index = ByteReader(writer.bytes)
    #expect(
      rejection { try index.readLogIndex() }
        == CodecError(.invalid(explanation), in: "a log index", at: 0))
  }
}
