import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

// Sends one call to one server. Calls that travel as frames are multiplexed on a shared connection.
// Any other call occupies a connection until its response arrives.
extension ClientRouter {
  /// Sends a call, and returns the payload of the response.
  ///
  /// - Parameters:
  ///   - limit: The time for the call. The server is given slightly less.
  ///   - overFrames: Whether to use the multiplexed connection, if the transport has one.
  ///   - attempt: The attempt to which a write or a batch belongs. If it is given, `limit` counts
  ///     from the start of that attempt.
  ///   - timeout: How long to wait for the response instead of `limit`. It is ignored if `attempt`
  ///     is given.
  ///   - asksHost: Whether a greeting addresses the host itself, which then responds even if it has
  ///     no replica of the group.
  func send(
    _ action: ClientRequest.Action, _ payload: [UInt8], to address: String, within limit: Duration,
    overFrames: Bool = false, as attempt: ClientOutbox.Attempt? = nil, timeout: Duration? = nil,
    asksHost: Bool = false
  ) async throws(Failure) -> [UInt8] {
    var target = self.target
    // A greeting names no expected cluster, because its purpose is to learn which one is there.
    let known = self.servers.withLock { (id: $0.cluster?.id, generation: $0.cluster?.generation) }
    if action != .greet {
      target.cluster = attempt?.cluster ?? known.id
      target.generation = known.generation
    }
    // A host responds without a replica if the client knows a different cluster. No cluster has the
    // empty ID, so that ID forces such a response.
    let knownCluster: String? = asksHost ? "" : known.id
    // The server times out before the client, so it can still report that a write had no effect.
    let own = limit - min(limit / 4, .seconds(1))
    let request = ClientRequest(
      target: target, action: action, nanoseconds: own.nanoseconds, departure: attempt?.departure,
      knownCluster: action == .greet ? knownCluster : nil)
    let bytes: [UInt8] = ClientMessage(header: request, payload: payload).bytes
    let rest = attempt.map { max(.zero, $0.start + limit - self.clock.now()) } ?? timeout ?? limit
    let body: [UInt8]
    if let transport = self.shared.transport, overFrames || self.needsFrames(action, to: address) {
      do {
        body = try await transport.callOverFrames(
          bytes, at: address, by: self.connections, isPoll: action.isPoll, within: rest)
      } catch {
        throw Failure(error, at: address)
      }
    } else {
      body = try await self.sendAlone(bytes, of: action, to: address, within: rest)
    }
    guard let reply = try? ClientMessage<ClientReply>(body) else {
      throw Failure(.malformed("it is not a reply to a client"), at: address)
    }
    if let error = reply.header.error { throw Failure(error, from: address) }
    return reply.payload
  }

  /// Returns whether a group's call must use the multiplexed connection instead of its own.
  ///
  /// This applies to polls, since the subscriptions of many groups would occupy all connections. It
  /// also applies to a possible load balancer, which may send another connection to a host that
  /// lacks the group.
  private func needsFrames(_ action: ClientRequest.Action, to address: String) -> Bool {
    self.target.group != nil
      && (action.isPoll || self.servers.withLock { $0.mayBeBalancer(address) })
  }

  /// Sends a call over a connection of its own, after waiting for the group's share of connections.
  private func sendAlone(
    _ bytes: [UInt8], of action: ClientRequest.Action, to address: String, within limit: Duration
  ) async throws(Failure) -> [UInt8] {
    var rest: Duration = limit
    let shares: ConnectionShares? = self.shared.connectionShares
    let holder = ConnectionShares.Holder(group: self.target.group, isLocal: action.isLocalQuery)
    if let shares {
      let deadline: Deadline = self.clock.deadline(in: limit)
      let isGranted: Bool = await shares.acquire(at: address, for: holder) {
        await $0.value(within: limit, on: self.clock)
      }
      guard isGranted else {
        let error = ClusterError(
          .unavailable, "the client's earlier calls occupy its connections to \(address)")
        throw Failure(cause: .transient, error: error)
      }
      rest = max(.zero, deadline.remaining)
    }
    defer { shares?.release(at: address, for: holder) }
    do {
      return try await self.shared.caller.call(
        Calls.client, bytes, at: address, member: nil, within: rest)
    } catch {
      throw Failure(error, at: address)
    }
  }
}

extension ClientRequest.Action {
  fileprivate var isPoll: Bool { if case .events = self { true } else { false } }
  fileprivate var isLocalQuery: Bool {
    if case .query(_, isLocal: true) = self { true } else { false }
  }
}
