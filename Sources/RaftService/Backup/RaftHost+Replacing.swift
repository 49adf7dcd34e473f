import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

// The server's side of a ``GroupReplacement``.
extension RaftHost {
  /// How long a successor is kept without a request from the client that staged it.
  static var successorIdleMax: Duration { .seconds(600) }
  /// How long one request of a replacement waits.
  private static var replacementStepLimit: Duration { .seconds(5) }

  /// Replaces the state of a group with a backup, at any server, while requests for the group go
  /// on.
  ///
  /// The group keeps its name and its servers. It serves its old state until a majority of its
  /// replicas has stored the restored one. Then ``group(_:within:)`` waits for a second or so, and
  /// returns replicas with the restored state, whose hooks run as for a new group. The old replicas
  /// stop and are deleted, with all writes that the backup lacks. When the method returns, they
  /// commit no more writes and serve no linearizable reads.
  ///
  /// Each call goes back to the backup again. Of two calls at once, the earlier fails unless it has
  /// already switched to its state.
  ///
  /// - Parameters:
  ///   - name: A group that exists; it need not have a majority, but most of its servers must run.
  ///   - path: A backup file, or the backup of a host that has a group with this name. Only this
  ///     server needs it.
  ///   - limit: How long the filling and the switch are each retried while they make no progress.
  /// - Throws: `ClusterError`, of the kind `notFound` if there is no such group, `unsupported`
  ///   while a server runs an older release, `unavailable` if one lacks room for the backup, and
  ///   `invalid` if the state machine cannot use it; `StorageError` if the backup cannot be read;
  ///   `CancellationError`. The group is then unchanged, except after the kind `outcomeUnknown`,
  ///   when it has one of the two states.
  public func replaceGroup(
    _ name: String, restoring path: String, retryingFor limit: Duration = .seconds(30)
  ) async throws {
    let replacement = GroupReplacement(name: name, client: self.backupClient(retryingFor: limit)) {
      await self.respond(toReplacement: $0)
    }
    try await self.clock.attending { try await replacement.run(restoring: path) }
  }

  /// Handles a request of a `GroupReplacement`, and returns any error as a response.
  func respond(toReplacement call: GroupReplacement.Call) async -> GroupReplacement.Response {
    let deadline: Deadline = self.clock.deadline(in: Self.replacementStepLimit)
    do throws(ClusterError) {
      switch call {
      case .stage(let name, let own, let byteCount):
        let successor: GroupRegistry.Group = try await self.stage(
          name, own: own, byteCount: byteCount, until: deadline)
        return .staged(self.location(of: successor))
      case .swap(let name, let number):
        return try await self.swap(name, to: number, until: deadline)
      case .discard(let name, let number):
        try await self.writeToRegistry(.discard(name, number: number), until: deadline)
        return .done
      }
    } catch {
      return .failed(error)
    }
  }

  /// Explains why a successor that has taken over its name does not serve yet.
  static func obstacle(_ predecessor: GroupRegistry.Group) -> String {
    "the servers \(predecessor.leaving.map(\.server).sorted()) have yet to delete its old state: "
      + "start or remove those that are down"
  }

  /// Returns the client's own successor if it can still be filled, or else stages a new one.
  private func stage(_ name: String, own: UInt64?, byteCount: UInt64, until deadline: Deadline)
    async throws(ClusterError) -> GroupRegistry.Group
  {
    let registry: GroupRegistry = try await self.registry.read(within: deadline.remaining) { $0 }
    guard let group = try? registry.group(name) else {
      throw ClusterError(.notFound, "there is no such group: restore it without replacing")
    }
    try await self.checkServers(of: group, named: name, in: registry)
    if let successor = registry.successor(of: name), successor.number == own,
      self.nodes.present.contains(successor.servers[0])
    {
      return successor
    }
    let avoided: [NodeID] = self.avoided
    try self.checkRoom(
      for: byteCount, on: group.servers(preferringAllBut: avoided),
      hasSuccessor: registry.successor(of: name) != nil)
    let response: GroupRegistry.Response
    do {
      response = try await self.writeToRegistry(
        .stage(name, after: own, avoiding: avoided), until: deadline)
    } catch  where error.kind == .unsupported {
      throw ClusterError(
        .unsupported,
        "upgrade all servers first, since the registry of groups reports: \(error.message)")
    }
    let successor: GroupRegistry.Group? = try await self.readAfterChange { $0.successor(of: name) }
    guard let successor, response == .created(successor.number) else {
      throw ClusterError(.invalid, "a move or another replacement of it has begun meanwhile")
    }
    return successor
  }

  /// Throws if a successor would fill the disk of a server, which would stop the writes of other
  /// groups.
  ///
  /// A database is built from a stored snapshot, so it needs twice its size. The first server also
  /// stores the uploaded file. Servers whose free space is unknown are not checked.
  private func checkRoom(for byteCount: UInt64, on servers: [NodeID], hasSuccessor: Bool)
    throws(ClusterError)
  {
    let size: Int = min(Int(clamping: byteCount), DiskRoom.bytesMax)
    let copyCount: Int = Machine.self is any DurableStateMachine.Type ? 2 : 1
    let heartbeats: [NodeID: HostHeartbeats.Heartbeat] = self.heartbeats.heartbeats
    let shortages: [String] = servers.sorted().compactMap { id in
      let room: DiskRoom? = id == self.member.id ? self.disk.room : heartbeats[id]?.room
      let needed: Int = size * (id == servers.first ? copyCount + 1 : copyCount)
      guard let room, room.forGrowth < needed else { return nil }
      return "server \(id) needs room for \(needed) bytes, and has \(room.forGrowth)"
    }
    guard !shortages.isEmpty else { return }
    let remedy: String =
      hasSuccessor
      ? "add space, or wait until the copy of an unfinished replacement is deleted"
      : "add space, or move groups to other servers"
    throw ClusterError(.unavailable, "\(shortages.joined(separator: "; ")): \(remedy)")
  }

  /// Throws if servers that do not respond would keep the replacement from completing.
  private func checkServers(
    of group: GroupRegistry.Group, named name: String, in registry: GroupRegistry
  ) async throws(ClusterError) {
    let present: [NodeID] = self.nodes.present
    let all: [NodeID] = group.servers + group.leaving.map(\.server)
    let absent: [NodeID] = all.filter { !present.contains($0) }.sorted()
    guard Redundancy(of: group.servers, where: present.contains).works() else {
      throw ClusterError(
        .unavailable,
        "the servers \(absent) do not respond: start them, or drain those that are gone")
    }
    // Removing a group that is moving waits for all of its servers. With one of them down, the swap
    // would halt a group that still works.
    let voters: [NodeID] = all.filter { !group.arriving.contains($0) }
    let redundancy = Redundancy(of: voters) { present.contains($0) && !group.lost.contains($0) }
    guard registry.unsettled[name] != nil, !absent.isEmpty, redundancy.works() else { return }
    // Allow the replacement if no replica has a majority anyway, since the move would never end.
    let reports: Reports = await self.reports(
      of: (group.assignments + group.leaving).filter { present.contains($0.server) },
      in: group.number)
    guard !reports.values.contains(where: \.hasMajority) else {
      throw ClusterError(
        .unavailable,
        "it is moving, and the servers \(absent) do not respond: start them, or let the move end")
    }
  }

  /// Gives the name to the successor, and waits until the old state can no longer be served.
  private func swap(_ name: String, to number: UInt64, until deadline: Deadline)
    async throws(ClusterError) -> GroupReplacement.Response
  {
    let before: GroupRegistry = try await self.registry.read(within: deadline.remaining) { $0 }
    if let group = before.groups[name], before.successor(of: name)?.number == number {
      try await self.checkServers(of: group, named: name, in: before)
    }
    do {
      if try await self.writeToRegistry(.swap(name, number: number), until: deadline) == .done {
        self.logger.log(.notice, "group replaced", ["group": name])
      }
    } catch  where error.kind == .notFound {
      return .discarded
    }
    while let reason = try await self.reasonToWait(for: name, number) {
      try await self.pause(until: deadline, reason, .outcomeUnknown, for: .milliseconds(20))
    }
    return .done
  }

  /// Returns why the old state may still be served, by a majority or by this server, or `nil` if it
  /// cannot.
  private func reasonToWait(for name: String, _ number: UInt64) async throws(ClusterError)
    -> String?
  {
    if let predecessor = try await self.readAfterChange({ $0.predecessor(of: name) }) {
      return Self.obstacle(predecessor)
    }
    let isFormerRunning: Bool = self.replicas[name]?.replica?.log.group ?? .max < number
    return isFormerRunning ? "its old replica is still running on server \(self.member.id)" : nil
  }

  /// Discards successors whose clients have gone away, until the task is cancelled.
  ///
  /// The server that fills a successor is responsible for it. While that server is down, the next
  /// of the successor's servers takes over.
  func discardAbandonedSuccessors() async {
    let id: NodeID = self.member.id
    while !Task.isCancelled {
      let change: Promise<Void> = self.registryChange.withLock { $0 }
      let all: [(String, GroupRegistry.Group)]? = try? await self.registry.node.inspect {
        registry in
        registry.allCounterparts.map { ($0, $1) }
      }
      // A server that is cut off cannot tell which others are down.
      let isConnected: Bool = await self.registry.node.hasLeaderContact
      let present: [NodeID] = self.nodes.present
      let own: [(name: String, number: UInt64)]? = all?.compactMap { name, group in
        let first: NodeID? = group.servers.first {
          $0 == id || !isConnected || present.contains($0)
        }
        return first == id ? (name, group.number) : nil
      }
      let now: Instant = self.clock.now()
      let uses: [UInt64: Instant] = self.successorUses.withLock { uses in
        uses = Dictionary(
          uniqueKeysWithValues: (own ?? []).map { ($0.number, uses[$0.number] ?? now) })
        return uses
      }
      for successor in own ?? []
      where (uses[successor.number] ?? now) + Self.successorIdleMax <= now {
        let command: GroupRegistry.Command = .discard(successor.name, number: successor.number)
        guard (try? await self.registry.write(command)) == .done else { continue }
        self.fills.withLock { $0[successor.number] = nil }
        self.logger.log(.warning, "unfinished replacement discarded", ["group": successor.name])
      }
      if all?.isEmpty == true { _ = await change.value() }
      await self.clock.sleep(for: .seconds(10))
    }
  }
}
