import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON

/// Reports to a leader the machine versions of members whose release announces none.
///
/// The library counts them as version 1, but those that list all commands at `/commands` support
/// version 2. Their clusters also use its commands without having it in force.
struct MemberVersions: Sendable {
  let node: RaftNode<KVReplica>
  let http: HTTPClient

  private static let basic = ["Set", "CompareAndSet"]
  private static let all = Self.basic + ["Delete", "Transaction", "Once"]
  private static let timeout: Duration = .seconds(2)

  /// This server's response to `/commands`.
  var ownCommands: [String] {
    self.node.configuration.machineVersionMax == 1 ? Self.basic : Self.all
  }

  /// Puts version 2 into force before a command that needs it.
  func raise() async throws(WriteError) {
    guard self.node.metrics.machineVersion < 2 else { return }
    do throws(WriteError) {
      try await self.raise(isInUse: self.isInUse())
    } catch .unsupportedVersion(let shortfall) {
      // The error that released clients know.
      let ids = shortfall.members.map { "\($0)" }.joined(separator: ", ")
      throw .notEncodable(
        "all servers must know the command, but server \(ids) is an earlier version, uses RocksDB "
          + "or --machine-version-max, or has never responded")
    }
  }

  /// Prepares a membership change that adds a learner or makes these members voters.
  ///
  /// The library keeps outdated servers from voting only if the version that the log uses is in force.
  func admit(voters: [Member]) async throws(MembershipChangeError) {
    guard self.node.isLeader else { return }
    let candidates = voters.filter { $0.role == .replica }
    if self.node.metrics.machineVersion < 2 {
      do throws(WriteError) {
        guard try await self.isInUse() else { return }
        try await self.raise(isInUse: true)
      } catch {
        if candidates.isEmpty { return }
        guard case .unsupportedVersion(let shortfall) = error, let id = shortfall.members.first
        else { throw .noQuorum }
        throw .invalid(.outdatedMember(id))
      }
    }
    for member in candidates {
      if await self.learnVersion(of: member) == 1 { throw .invalid(.outdatedMember(member.id)) }
    }
  }

  /// Whether the log has a command of version 2.
  private func isInUse() async throws(WriteError) -> Bool {
    do throws(ReadError) {
      try await self.node.linearizableRead()
      return try await self.node.inspect { $0.isExtended }
    } catch {
      switch error {
      case .notLeader(let hint): throw .notLeader(hint)
      case .stopped(let failure): throw .stopped(failure)
      default: throw self.node.isLeader ? .noQuorum : .notLeader(self.node.leader)
      }
    }
  }

  private func raise(isInUse: Bool) async throws(WriteError) {
    await withDiscardingTaskGroup { group in
      for peer in self.node.metrics.replication where peer.machineVersion == nil {
        guard let member = self.node.member(peer.id), member.role == .replica,
          // For a member that is down, the library has what an earlier leader recorded.
          peer.acknowledgedAt != nil || member.machineVersion < 2
        else { continue }
        if isInUse {
          // A member that lacks the version has stopped already, so none has to be running.
          self.node.assumeMachineVersion(2, of: member.id)
        } else {
          group.addTask { _ = await self.learnVersion(of: member) }
        }
      }
    }
    try await self.node.raiseMachineVersion(to: 2)
  }

  /// Asks a server and notifies the node; `nil` without a response, which counts as version 1.
  private func learnVersion(of member: Member) async -> Int? {
    let version = await self.ask(member)
    self.node.assumeMachineVersion(version ?? 1, of: member.id)
    return version
  }

  private func ask(_ member: Member) async -> Int? {
    guard let text = member.metadata[NodeInfo.apiKey], let api = try? SocketAddress(parsing: text),
      let response = try? await self.http.send(
        HTTPRequest(.get, "/commands"), to: api, within: Self.timeout)
    else { return nil }
    if response.status == .notFound { return 1 }
    guard let names = try? [String](json: JSONDocument(response.body).root["Ok"]) else {
      return nil
    }
    return Self.all.allSatisfy(names.contains) ? 2 : 1
  }
}
