import Raft
import RaftCluster

/// The header of a client's call, which the bytes of its command or query follow.
struct ClientRequest: Hashable, Codable, Sendable {
  enum Action: Hashable, Codable, Sendable {
    /// Asks for a ``ClientGreeting``.
    case greet
    /// `sentAt` is a time of the server's own clock that had passed when the request left.
    case write(key: String?, sentAt: Int64, keyLifetime: Int64)
    /// The same for the writes of a ``ClientBatch``.
    case writes(sentAt: Int64, keyLifetime: Int64)
    /// Fetches the results that the reply to a batch of writes has left out.
    case rest(token: UInt64)
    case query(name: String, isLocal: Bool)
    /// The same for the queries of a ``ClientBatch``.
    case queries(isLocal: Bool)
    /// Waits for the result of the query that the reply to a batch has left out.
    case result(token: UInt64)
    case eventPosition
    case events(after: EventPosition)

    /// Whether a replica can serve it only with the help of a leader.
    var needsLeader: Bool {
      switch self {
      case .write, .writes, .eventPosition: true
      case .query(_, let isLocal), .queries(let isLocal): !isLocal
      case .greet, .rest, .result, .events: false
      }
    }
  }

  /// What the client expects; the server does not compare what is `nil`.
  struct Target: Hashable, Codable, Sendable {
    var machine: String?
    var clusterName: String?
    var cluster: String?
    var group: String?
    /// The newest generation of the cluster that the client has accepted.
    var generation: UInt32?
  }

  /// When a write left, for the case that a balancer gives it to another server than the greeted one.
  struct Departure: Hashable, Codable, Sendable {
    /// The ``ClientGreeting/run`` whose clock `sentAt` is of.
    var run: UInt64
    /// The same instant in the cluster's time.
    var time: Timestamp
  }

  /// The longest time for which a server works on a request.
  static let limitMax = Duration.seconds(240)
  /// The longest header.
  static let bytesMax = 64 << 10

  var target: Target
  var action: Action
  var nanoseconds: Int64
  /// Of a write; 0.4.0 omits and ignores it.
  var departure: Departure?
  /// Of a greeting: the client's cluster, so that a host of another responds even without the group.
  var knownCluster: String?

  var limit: Duration { min(.nanoseconds(max(self.nanoseconds, 0)), Self.limitMax) }
}

/// The header of a server's response, which the bytes of the result follow.
struct ClientReply: Hashable, Codable, Sendable {
  var error: ClusterError?
}

/// What a client learns from a server before it sends requests there.
struct ClientGreeting: Hashable, Codable, Sendable {
  /// The cluster's ID without its generation.
  var cluster: String
  /// The addresses of the servers that have a replica, followed by those of the other hosts.
  var servers: [String]
  /// The time of the server's monotonic clock, in nanoseconds.
  var now: Int64
  /// In nanoseconds; 0 if the replica keeps no idempotency keys.
  var keyLifetime: Int64
  /// Release 0.4.0 omits it, and takes one write in a call.
  var takesBatches: Bool?
  /// A random number of this start of the server, and the cluster's time; 0.4.0 omits them, and the next.
  var run: UInt64?
  var time: Timestamp?
  /// A client of 0.5.0 gives a query up after losing so many servers; no other reads it.
  var minority: Int?
  /// The cluster's name, empty if it has none; releases up to 0.5.0 omit it, and the next two.
  var name: String?
  /// The addresses of the voters that have a replica; for a host, those of the registry.
  var voters: [String]?
  /// The generation in the cluster's ID, which an unsafe recovery raises.
  var generation: UInt32?
  /// Releases up to 0.6.0 omit it, and take one query in a call.
  var takesQueryBatches: Bool?
}

/// The body of a client's call or of its response; FORMATS.md has the layout.
struct ClientMessage<Header: Codable & Hashable & Sendable>: Hashable, Sendable {
  var header: Header
  var payload: [UInt8] = []

  var bytes: [UInt8] { [UInt8](message: self.header) + self.payload }
}

extension ClientMessage {
  init(_ bytes: [UInt8]) throws {
    var reader = PayloadReader(bytes)
    self.header = try reader.decode()
    self.payload = reader.bytes
  }
}

/// The events that a subscriber gets with one response.
enum EventBatch {
  static func bytes(of events: [EncodedEvent]) -> [UInt8] {
    var writer = PayloadWriter()
    for (bytes, position) in events {
      writer.write(position.stamp.time.nanoseconds)
      writer.write(position.stamp.number)
      writer.write(UInt32(bytes.count))
      writer.write(bytes)
    }
    return writer.bytes
  }

  static func events(in bytes: [UInt8]) throws -> [EncodedEvent] {
    var (reader, events) = (PayloadReader(bytes), [EncodedEvent]())
    while !reader.isAtEnd {
      let stamp = try Stamp(time: Timestamp(nanoseconds: reader.read()), number: reader.read())
      let count = Int(try reader.read(UInt32.self))
      events.append((try reader.read(count: count), EventPosition(stamp)))
    }
    return events
  }
}
