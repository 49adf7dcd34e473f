package import RaftJSON

/// The number of a server, which is also that of its Raft node.
package struct ServerID: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// The number.
  package let rawValue: UInt64

  /// Creates an id from a number.
  package init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  package static func < (left: ServerID, right: ServerID) -> Bool {
    left.rawValue < right.rawValue
  }

  package var description: String { String(self.rawValue) }
}

/// The number of a shard, from 0 on; a shard has the readings of a part of the devices.
package struct ShardID: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// The number.
  package let rawValue: Int

  /// Creates an id from a number.
  package init(_ rawValue: Int) {
    self.rawValue = rawValue
  }

  /// The shard of a device, if there are `count` shards.
  package init(of device: String, among count: Int) {
    self.rawValue = Int(StableHash.of(device) % UInt64(count))
  }

  package static func < (left: ShardID, right: ShardID) -> Bool {
    left.rawValue < right.rawValue
  }

  package var description: String { String(self.rawValue) }
}

/// Counts the changes of one shard's assignment; each epoch has at most one primary.
package struct Epoch: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// The number.
  package let rawValue: UInt64

  /// The epoch before the first assignment.
  package static let zero = Epoch(0)

  /// Creates an epoch from a number.
  package init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  /// The next epoch.
  package var next: Epoch { Epoch(self.rawValue + 1) }

  package static func < (left: Epoch, right: Epoch) -> Bool { left.rawValue < right.rawValue }

  package var description: String { String(self.rawValue) }
}

extension ServerID: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    self.rawValue = try json.uint64()
  }

  package func write(to writer: inout JSONWriter) { writer.number(self.rawValue) }
}

extension ShardID: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    let index = try json.int()
    guard index >= 0 else { throw json.mismatch(expected: "the number of a shard") }
    self.rawValue = index
  }

  package func write(to writer: inout JSONWriter) { writer.number(Int64(self.rawValue)) }
}

extension Epoch: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    self.rawValue = try json.uint64()
  }

  package func write(to writer: inout JSONWriter) { writer.number(self.rawValue) }
}
