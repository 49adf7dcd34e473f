import Raft
import RaftCluster

/// A request from one server's `LogArchiver` to another's.
///
/// Archivers use it to exchange the files of ends that they have uploaded, and to fetch entries
/// that a leader lacks. A server ignores a call unless `cluster` and `receiver` match its own.
struct ArchiveCall: Hashable, Sendable, Codable {
  /// Asks a replica for applied entries that the caller's log no longer has, or never had.
  struct Entries: Hashable, Sendable, Codable {
    /// The number of a host's group; 0 for a server or a registry.
    let group: UInt64
    /// The ID of the log from which to read.
    let log: ClusterID
    let first: LogIndex
    let last: LogIndex
    /// The entry before `first`, which the replica's log must match, or `nil` to skip that check.
    let previous: LogID?
    /// The timestamp of `previous`, or the epoch if it is unknown.
    let previousTime: Timestamp
  }

  enum Request: Hashable, Sendable, Codable {
    /// Asks for the last uploaded file of ends and its baseline.
    ///
    /// The response omits the contents of the files that are named in `known`.
    case ends(known: [String])
    /// Announces that the caller has uploaded a new file of ends.
    case uploaded(by: NodeID)
    case entries(Entries)
  }

  enum Response: Hashable, Sendable, Codable {
    /// The content of each file by its name; empty for one that the caller knows.
    case ends([String: [UInt8]])
    /// An archive chunk with a prefix of the requested entries.
    case entries([UInt8])
    /// The receiver has no data to return.
    case nothing
  }

  let cluster: ClusterID
  let receiver: NodeID
  let request: Request
}

extension RaftServer {
  /// Handles a call from another server's archiver.
  func respond(to call: ArchiveCall) async -> ArchiveCall.Response {
    guard call.receiver == self.node.id, call.cluster == self.node.metrics.cluster,
      !self.node.metrics.isHeld, let archiver = self.backups?.archiver
    else { return .nothing }
    switch call.request {
    case .ends(let known):
      return archiver.uploads?.ends.response(omitting: known) ?? .nothing
    case .uploaded(let sender):
      await archiver.learnOfUpload(by: sender, at: self)
      return .nothing
    case .entries(let wanted):
      let replica: ArchivedReplica? =
        wanted.group == 0 ? ArchivedReplica(self) : self.host?.archivedReplica(of: wanted.group)
      guard let slices = await replica?.entries(for: wanted) else { return .nothing }
      return .entries(slices.chunk)
    }
  }

  /// The other members that keep a log, and so have an archiver.
  var archivingPeers: [Member] {
    let members: [Member] = self.node.metrics.effectiveMembership.membership?.members ?? []
    return members.filter { $0.id != self.node.id && $0.role == .replica }
  }

  /// Sends a request to each member concurrently, and returns the responses of the calls that
  /// succeed.
  func askArchivers(
    of members: [Member], within limit: Duration, for request: (Member) -> ArchiveCall.Request
  ) async -> [NodeID: ArchiveCall.Response] {
    guard let cluster = self.node.metrics.cluster else { return [:] }
    let calls: [(id: NodeID?, address: String, request: ArchiveCall)] = members.map {
      ($0.id, $0.address, ArchiveCall(cluster: cluster, receiver: $0.id, request: request($0)))
    }
    let results = await self.transport.ask(Calls.archive, of: calls, within: limit)
    return zip(members, results).reduce(into: [:]) { $0[$1.0.id] = try? $1.1.get() }
  }
}
