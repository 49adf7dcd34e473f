import Raft
import RaftCluster

/// The payload of a client's call with several writes, or several queries; FORMATS.md has the layout.
struct ClientBatch: Hashable, Sendable {
  /// A write or a query.
  struct Part: Hashable, Sendable {
    /// The idempotency key of a write, or the name of a query.
    let key: String?
    let payload: [UInt8]

    var byteCount: Int { 9 + (self.key?.utf8.count ?? 0) + self.payload.count }
  }

  /// The payload of the response.
  struct Reply: Hashable, Sendable {
    /// For writes, the address of the leader; empty if that is the server itself, or unknown.
    var leader = ""
    /// The token under which the server holds the results of the further writes, or that of the next query; or 0.
    var rest: UInt64 = 0
    /// Those of the first parts, in their order.
    var results: [Result<[UInt8], ClusterError>] = []
  }

  /// The most parts in a batch, which counts as one request towards a server's limit.
  static var countMax: Int { 256 }
  /// A longer write, query or result of a query travels alone.
  ///
  /// A server decodes shorter calls on the thread of its sockets.
  static var bytesMax: Int { 60 << 10 }

  var parts: [Part] = []
}

extension ClientBatch {
  init(_ bytes: [UInt8]) throws { try self.init(PayloadReader(bytes)) }

  init(_ reader: PayloadReader) throws {
    var reader = reader
    while !reader.isAtEnd {
      guard self.parts.count < Self.countMax else {
        throw ClusterError(.invalid, "a batch has at most \(Self.countMax) writes or queries")
      }
      let key: String? = try reader.readFlag() ? reader.read() : nil
      self.parts.append(Part(key: key, payload: try reader.readCounted()))
    }
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter(capacity: self.parts.reduce(0) { $0 + $1.byteCount })
    for part in self.parts {
      writer.write(UInt8(part.key == nil ? 0 : 1))
      if let key = part.key { writer.write(key) }
      writer.write(counted: part.payload)
    }
    return writer.bytes
  }
}

extension ClientBatch.Reply {
  init(_ bytes: [UInt8]) throws {
    var reader = PayloadReader(bytes)
    (self.leader, self.rest) = try (reader.read(), reader.read())
    while !reader.isAtEnd {
      self.results.append(
        try reader.readFlag() ? .failure(reader.decode()) : .success(reader.readCounted()))
    }
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter(capacity: self.results.reduce(64) { $0 + 5 + $1.byteCount })
    writer.write(self.leader)
    writer.write(self.rest)
    for result in self.results {
      switch result {
      case .success(let response):
        writer.write(UInt8(0))
        writer.write(counted: response)
      case .failure(let error):
        writer.write(UInt8(1))
        writer.encode(error)
      }
    }
    return writer.bytes
  }
}

extension PayloadReader {
  fileprivate mutating func readFlag() throws -> Bool {
    let flag = try self.read(UInt8.self)
    guard flag <= 1 else { throw ClusterError(.invalid, "a flag is \(flag)") }
    return flag == 1
  }

  fileprivate mutating func readCounted() throws -> [UInt8] {
    try self.read(count: Int(self.read(UInt32.self)))
  }
}

extension PayloadWriter {
  fileprivate mutating func write(counted bytes: [UInt8]) {
    self.write(UInt32(bytes.count))
    self.write(bytes)
  }
}
