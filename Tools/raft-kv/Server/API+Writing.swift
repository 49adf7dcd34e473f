import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftSessions

/// Writes with an idempotency key, and at a server that forwards them or has a quota.
extension API {
  private static let keyField = "Idempotency-Key"
  private static let conditionFields = ["If-Match", "If-None-Match", "If-Unmodified-Since"]

  /// Longer than an election, and by default shorter than an attempt of the client.
  static func retryTimeout(_ configuration: Configuration) -> Duration {
    max(.seconds(3), configuration.electionTimeoutMax) + .seconds(1)
  }

  /// Whether a write may have one of these headers, which the fast paths do not read.
  static func hasOptions(_ request: HTTPRequest) -> Bool {
    request.headers.contains { ($0.name.utf8.first ?? 0) | 0x20 == UInt8(ascii: "i") }
  }

  private static func rejection(ofConditionIn request: HTTPRequest) -> HTTPResponse? {
    Self.conditionFields.first { request.headers[$0] != nil }.map {
      .text("a write takes no \($0): use CompareAndSet or Transaction\n", .badRequest)
    }
  }

  func respondToWrite(_ request: HTTPRequest) async -> HTTPResponse {
    if let rejection = Self.rejection(ofConditionIn: request) { return rejection }
    let key = request.headers[Self.keyField]
    guard (1...256).contains(key?.utf8.count ?? 1) else {
      return .text("\(Self.keyField) must have 1 to 256 bytes\n", .badRequest)
    }
    guard request.headers.values(named: Self.keyField).allSatisfy({ $0 == key }) else {
      return .text("\(Self.keyField) must have one value\n", .badRequest)
    }
    return await Self.reply(to: request) { (write: WriteRequest) throws(WriteFailure) in
      try await self.checkQuota(
        CollectionOfOne(write), key: key, isForwarded: self.forwardTimeout != nil)
      if let limit = self.forwardTimeout {
        return try await self.forward(write, key: key, within: limit)
      }
      guard let key else { return try await self.writeHere(write) }
      return try await self.writeHere(write, key: key)
    } size: {
      $0.data.textBytes
    }
  }

  /// Only the leader can keep commands together, so these are never forwarded.
  func respondToWriteMany(_ request: HTTPRequest) async -> HTTPResponse {
    if let rejection = Self.rejection(ofConditionIn: request) { return rejection }
    guard request.headers[Self.keyField] == nil else {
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

  /// Writes with a key on the leader, and fails as a write without one would.
  private func writeHere(_ request: WriteRequest, key: String) async throws(WriteFailure)
    -> ClientWriteResponse<KVResponse>
  {
    let limit = Self.retryTimeout(self.node.configuration)
    if !self.node.isLeader { try await self.requireLeadership() }
    do {
      return try await self.forward(request, key: key, within: limit)
    } catch {
      if case .notLeader = error.error { try await self.requireLeadership() }
      throw error
    }
  }

  /// Throws the node's own reason if it appends no entries.
  private func requireLeadership() async throws(WriteFailure) {
    do { _ = try await self.node.writeBarrier() } catch {
      throw WriteFailure(error == .outcomeUnknown ? .notLeader(nil) : error)
    }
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
      if self.forwardTimeout == nil, error.kind == .tooLarge {
        var writer = PayloadWriter()
        KVReplica.encode(request.command, into: &writer)
        let limit = self.node.configuration.writeBytesMax
        throw WriteFailure(.tooLarge(bytes: max(writer.bytes.count, limit + 1), limit: limit))
      }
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
    self.node.noteFailedWrite(.quota, "the map has reached its quota of \(quota) bytes")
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
