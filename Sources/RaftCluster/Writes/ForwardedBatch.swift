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
  /// The time of this server's clock after which the batch must not enter the log; it is not sent.
  var deadline: Instant = .distantFuture
  /// The deadline in the form in which it travels; release 0.7.0 neither sends nor reads it.
  var timeLimit: TimeLimit?

  var entries: PreparedEntries {
    var entries = PreparedEntries(self.envelopes, version: self.version, as: self.leadership)
    entries.deadline = self.deadline
    return entries
  }

  /// How long a batch may still take to enter the log, as of some time of its sender's wall clock.
  struct TimeLimit: Hashable, Sendable {
    /// The length of its encoding, which ends the batch.
    static var byteCount: Int { 20 }
    /// By how much the sender's clock may differ from what the leader knows of it.
    private static var tolerance: Duration { .seconds(2) }

    let sentAt: Timestamp
    let nanoseconds: UInt64

    /// Returns the time that is left when the batch arrives.
    ///
    /// A batch can be long on its way, as when its sender is suspended.
    ///
    /// - Parameters:
    ///   - time: The time of the majority's clocks.
    ///   - skew: By how much the sender's clock is known to be ahead of that.
    func remaining(at time: Timestamp, skew: Duration) -> Duration {
      let age: Duration = (time - self.sentAt) + skew
      return .nanoseconds(self.nanoseconds) - max(age - Self.tolerance, .zero)
    }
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
  static let notAnEnvelope = ClusterError(.invalid, "not an envelope")

  /// Returns an encoded batch in the form of release 0.7.0.
  static func removingTimeLimit(from bytes: [UInt8]) -> [UInt8] {
    (try? Self(bytes).timeLimit) == nil ? bytes : bytes.dropLast(TimeLimit.byteCount)
  }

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
      if count == 0 {
        self.timeLimit = try TimeLimit(sentAt: reader.readTime(), nanoseconds: reader.read())
        guard reader.isAtEnd else { throw ClusterError(.invalid, "bytes follow the time limit") }
        return
      }
      guard count >= 8, reader.isEnvelope else { throw Self.notAnEnvelope }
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
    if let timeLimit {
      writer.write(UInt32(0))
      writer.write(timeLimit.sentAt.nanoseconds)
      writer.write(timeLimit.nanoseconds)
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
