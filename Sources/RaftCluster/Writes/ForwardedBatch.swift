import Raft

/// A batch of forwarded writes, which only the addressed leadership appends, and at most once.
struct ForwardedBatch: Hashable, Sendable {
  var cluster = ClusterID(high: 0, low: 0)
  var sender: NodeID = 0
  let leadership: LeaderID
  let origin: UInt64
  let number: UInt64
  /// The origin sends no batch with a lower number any more.
  let oldest: UInt64
  /// The version of the state machine that the commands need.
  var version = 1
  var envelopes = EncodedEntries()

  var entries: PreparedEntries {
    PreparedEntries(self.envelopes, version: self.version, as: self.leadership)
  }

  enum Reply: Hashable, Sendable {
    /// The batch may be in the log; the origin learns the outcome by applying the log.
    case accepted
    /// It never enters the log.
    case rejected(ClusterError)
    /// The receiver does not have this leadership; the outcome of an earlier attempt is unknown.
    case notLeading
  }
}

extension ForwardedBatch {
  /// Creates a batch of the leader's own envelopes, which have no writer.
  init(_ envelopes: [WriteEnvelope], version: Int = 1, as leadership: LeaderID) {
    self.init(leadership: leadership, origin: 0, number: 0, oldest: 0, version: version)
    for envelope in envelopes {
      var writer = PayloadWriter()
      envelope.write(to: &writer)
      self.envelopes.append(writer.bytes[...])
    }
  }

  init(_ bytes: [UInt8]) throws {
    var reader = PayloadReader(bytes)
    try self.init(
      cluster: ClusterID(high: reader.read(), low: reader.read(), generation: reader.read()),
      sender: NodeID(reader.read(UInt64.self)),
      leadership: LeaderID(
        term: Term(reader.read(UInt64.self)), node: NodeID(reader.read(UInt64.self))),
      origin: reader.read(), number: reader.read(), oldest: reader.read(),
      version: Int(reader.read(UInt32.self)))
    while !reader.isAtEnd {
      let count = Int(try reader.read(UInt32.self))
      guard count >= 8, reader.isEnvelope else { throw ClusterError(.invalid, "not an envelope") }
      self.envelopes.append(bytes[try reader.take(count)])
    }
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter()
    writer.write(self.cluster.high)
    writer.write(self.cluster.low)
    writer.write(self.cluster.generation)
    writer.write(self.sender.rawValue)
    writer.write(self.leadership.term.rawValue)
    writer.write(self.leadership.node.rawValue)
    writer.write(self.origin)
    writer.write(self.number)
    writer.write(self.oldest)
    writer.write(UInt32(clamping: self.version))
    for index in 0..<self.envelopes.count {
      self.envelopes[index].withUnsafeBytes { envelope in
        writer.write(UInt32(envelope.count))
        writer.write(envelope)
      }
    }
    return writer.bytes
  }
}

extension ForwardedBatch.Reply {
  /// Reads a reply; an unknown one says nothing about the batch.
  init(_ bytes: [UInt8]) {
    var reader = PayloadReader(bytes.dropFirst())
    if bytes.first == 1, let error = try? reader.decode(ClusterError.self) {
      self = .rejected(error)
    } else {
      self = bytes == [0] ? .accepted : .notLeading
    }
  }

  var bytes: [UInt8] {
    guard case .rejected(let error) = self else { return [self == .accepted ? 0 : 2] }
    var writer = PayloadWriter()
    writer.write(UInt8(1))
    writer.encode(error)
    return writer.bytes
  }
}
