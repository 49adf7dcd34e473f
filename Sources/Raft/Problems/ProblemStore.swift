import RaftCodec

/// A log store that keeps a small record of what its node knows to be wrong with its data.
///
/// With any other store, a node that restarts forgets that it was rolled back, that its state differs
/// from the majority's or that another cluster claims it, until its peers show that again.
public protocol ProblemStore: LogStore {
  /// The bytes that were saved last, or none; called once, after ``LogStore/load()``.
  func loadProblems() async throws(StorageError) -> [UInt8]

  /// Replaces the bytes atomically and durably; after an error, the node tries again.
  func saveProblems(_ bytes: [UInt8]) async throws(StorageError)
}

/// The stored problems of a replica.
struct ProblemRecord: Hashable, Sendable, Codable {
  private static let version: UInt8 = 1

  /// The data that they are about; an unsafe recovery changes the cluster ID, and so ends them.
  let incarnation: Incarnation
  let cluster: ClusterID?
  let problems: [ReplicaProblem]

  /// None if there are no problems.
  var bytes: [UInt8] {
    self.problems.isEmpty ? [] : Self.sealed([Self.version] + [UInt8](message: self))
  }

  private static func sealed(_ body: [UInt8]) -> [UInt8] {
    body + withUnsafeBytes(of: CRC32C.checksum(of: body).littleEndian, Array.init)
  }
}

extension ProblemRecord {
  init(_ bytes: [UInt8]) throws(StorageError) {
    let body = Array(bytes.dropLast(4))
    guard !body.isEmpty, Self.sealed(body) == bytes else {
      throw StorageError(.corrupted, "the file PROBLEMS is corrupt: rebuild this replica")
    }
    guard body[0] == Self.version, let record = try? Array(body[1...]).decoded(as: Self.self) else {
      throw StorageError(.foreign, "the file PROBLEMS was written by a newer version")
    }
    self = record
  }
}

extension LogStore {
  /// The problems that an earlier process has found with this data.
  func storedProblems(of recovery: Recovery) async throws(StorageError) -> [ReplicaProblem] {
    guard let bytes = try await (self as? any ProblemStore)?.loadProblems(), !bytes.isEmpty
    else { return [] }
    let record = try ProblemRecord(bytes)
    let isOwn =
      record.incarnation == recovery.incarnation && record.cluster == recovery.engine.cluster
    return isOwn ? record.problems : []
  }
}
