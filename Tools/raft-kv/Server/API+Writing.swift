import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftSessions

/// Writes at a server that forwards them, or has a quota.
extension API {
  private static let keyField = "Idempotency-Key"

  func respondToWrite(_ request: HTTPRequest) async -> HTTPResponse {
    let key = self.forwardTimeout == nil ? nil : request.headers[Self.keyField]
    guard (1...256).contains(key?.utf8.count ?? 1) else {
      return .text("\(Self.keyField) must have 1 to 256 bytes\n", .badRequest)
    }
    return await Self.reply(to: request) { (write: WriteRequest) throws(WriteFailure) in
      try await self.checkQuota(
        CollectionOfOne(write), key: key, isForwarded: self.forwardTimeout != nil)
      guard let limit = self.forwardTimeout else { return try await self.writeHere(write) }
      return try await self.forward(write, key: key, within: limit)
    } size: {
      $0.data.textBytes
    }
  }

  /// Only the leader can keep commands together, so these are never forwarded.
  func respondToWriteMany(_ request: HTTPRequest) async -> HTTPResponse {
    guard self.forwardTimeout == nil || request.headers[Self.keyField] == nil else {
      return .text("only /write takes an \(Self.keyField)\n", .badRequest)
    }
    return await Self.reply(to: request) { (writes: [WriteRequest]) throws(WriteFailure) in
      try await self.checkQuota(writes, isForwarded: false)
      do throws(WriteError) { return try await self.writeMany(writes) } catch {
        throw WriteFailure(error)
      }
    } size: {
      $0.reduce(0) { $0 + $1.data.textBytes }
    }
  }

  private func writeHere(_ request: WriteRequest) async throws(WriteFailure)
    -> ClientWriteResponse<KVResponse>
  {
    do { return try await self.write(request) } catch { throw WriteFailure(error) }
  }

  private func forward(_ request: WriteRequest, key: String?, within limit: Duration)
    async throws(WriteFailure) -> ClientWriteResponse<KVResponse>
  {
    if key != nil || KVReplica.version(of: request.command) > 1 {
      try await self.raiseVersion(forKey: key != nil, within: limit)
    }
    do throws(ClusterError) {
      return self.response(
        to: try await self.server.write(request.command, key: key, within: limit))
    } catch {
      // The node describes these in the released shapes, or takes what only its envelope made too long.
      guard key == nil, error.kind == .tooLarge || error.kind == .invalid else {
        throw self.failure(error, hasKey: key != nil)
      }
    }
    return try await self.writeHere(request)
  }

  /// A follower leaves it to the leader's library, which knows the versions of all that can forward.
  private func raiseVersion(forKey: Bool, within limit: Duration) async throws(WriteFailure) {
    guard self.node.metrics.machineVersion < 2 else { return }
    if self.node.isLeader {
      do { return try await self.versions.raise() } catch {
        if case .notEncodable = error { throw WriteFailure(error) }
      }
    }
    guard forKey else { return }
    // A map in RocksDB would forget keys at a restart, and apply a retry; version 2 keeps it out.
    do throws(ClusterError) {
      try await self.server.write(.plain(.transaction(KVTransaction())), within: limit)
    } catch {
      throw self.failure(
        error.mayHaveTakenEffect ? ClusterError(.unavailable, error.message) : error, hasKey: true)
    }
  }

  private func failure(_ error: ClusterError, hasKey: Bool) -> WriteFailure {
    guard !error.mayHaveTakenEffect else { return WriteFailure(.outcomeUnknown, error.message) }
    let leader = self.node.leader.flatMap { $0.id == self.node.id ? nil : $0 }
    return switch error.kind {
    case .unavailable: WriteFailure(.notLeader(leader), error.message)
    // During an upgrade the leader takes what cannot be forwarded yet.
    case .unsupported where !hasKey && leader != nil:
      WriteFailure(.notLeader(leader), error.message)
    case .overloaded: WriteFailure(.overloaded, error.message)
    case .storageFull: WriteFailure(.storageFull)
    case .keyReused: WriteFailure(.invalid(error.message))
    default: WriteFailure(.notEncodable(error.message))
    }
  }

  // MARK: Quota

  /// Rejects commands that would take the map beyond the quota.
  ///
  /// It is checked before the log, so replicas need not agree on the quota. Writes that are admitted
  /// but not applied here yet do not count.
  private func checkQuota(
    _ writes: some Collection<WriteRequest> & Sendable, key: String? = nil, isForwarded: Bool
  )
    async throws(WriteFailure)
  {
    guard let quota, case let most = writes.reduce(0, { $0 + ($1.command.forMap?.growthMax ?? 0) }),
      most > 0, self.size.bytes + most > quota, isForwarded || self.node.isLeader
    else { return }
    let sizes: @Sendable (KVReplica) -> (now: Int, growth: Int) = { replica in
      // A retry must get its first response, and changes nothing.
      let new = writes.filter { !replica.skips($0.command) }.compactMap(\.command.forMap)
      return (replica.map?.byteCount ?? 0, replica.map?.growth(by: new) ?? 0)
    }
    // A stale state suffices to admit a write, but not to reject one.
    for consistency in [ReadConsistency.local, .linearizable] {
      do throws(ClusterError) {
        let (now, growth) = try await self.server.read(
          consistency, within: self.forwardTimeout ?? .zero, sizes)
        if growth <= 0 || now + growth <= quota { return }
      } catch {
        throw self.failure(ClusterError(.unavailable, error.message), hasKey: false)
      }
    }
    if let key, await self.server.hasAppliedKey(key: key) { return }
    throw WriteFailure(
      .storageFull,
      "the write would exceed the quota of \(quota) bytes, and did not take effect: delete keys, or "
        + "raise --quota-size", quota: quota)
  }
}

extension SessionCommand {
  /// The command for the map, if there is one.
  fileprivate var forMap: Command? {
    switch self {
    case .plain(let command), .once(let command, _): command
    default: nil
    }
  }
}
