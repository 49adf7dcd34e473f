import Raft
import RaftCluster

/// The payload of a client's call with several writes; FORMATS.md has the layout.
struct ClientBatch: Hashable, Sendable {
  struct Write: Hashable, Sendable {
    let key: String?
    let command: [UInt8]

    var byteCount: Int { 9 + (self.key?.utf8.count ?? 0) + self.command.count }
  }

  /// The payload of the response.
  struct Reply: Hashable, Sendable {
    /// The address of the leader; empty if that is the server itself, or unknown.
    var leader = ""
    /// The token under which the server holds the results of the further writes; 0 if there are none.
    var rest: UInt64 = 0
    /// In the order of the writes.
    var results: [Result<[UInt8], ClusterError>] = []
  }

  /// The most writes in a batch, which counts as one request towards a server's limit.
  static var countMax: Int { 256 }
  /// A longer write is sent alone; a server decodes shorter calls on the thread of its sockets.
  static var bytesMax: Int { 60 << 10 }

  var writes: [Write] = []
}

extension ClientBatch {
  init(_ bytes: [UInt8]) throws { try self.init(PayloadReader(bytes)) }

  init(_ reader: PayloadReader) throws {
    var reader = reader
    while !reader.isAtEnd {
      guard self.writes.count < Self.countMax else {
        throw ClusterError(.invalid, "a batch has at most \(Self.countMax) writes")
      }
      let key: String? = try reader.readFlag() ? reader.read() : nil
      self.writes.append(Write(key: key, command: try reader.readCounted()))
    }
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter(capacity: self.writes.reduce(0) { $0 + $1.byteCount })
    for write in self.writes {
      writer.write(UInt8(write.key == nil ? 0 : 1))
      if let key = write.key { writer.write(key) }
      writer.write(counted: write.command)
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
    var writer = PayloadWriter()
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
