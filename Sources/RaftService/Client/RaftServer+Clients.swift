import Raft
import RaftCluster
import RaftConcurrency

// The parts of handling a client's request that need the server's internals; see `ClientFrontend`.
extension RaftServer {
  /// Handles the call of a ``RaftClient`` at the port of this server.
  func respond(toClient body: [UInt8], from application: String? = nil) async -> [UInt8] {
    guard case .standalone(let lifecycle) = self.role,
      let frontend = lifecycle.clients.withLock({ $0 })
    else { return ClientMessage(header: ClientReply(error: .stopping)).bytes }
    return await frontend.respond(to: body, from: application)
  }

  /// Sets the handler for the calls of clients, or removes it.
  func serveClients(by frontend: (any ClientResponder)?) {
    if case .standalone(let lifecycle) = self.role { lifecycle.clients.withLock { $0 = frontend } }
  }

  package var clientWorkLimit: Int { self.options.clientWorkLimit }

  /// Throws `tooLarge` if a command or query exceeds the size limit of a log entry.
  func checkLength(of byteCount: Int) throws(ClusterError) {
    guard case let bytesMax = self.node.entryBytesMax, byteCount > bytesMax else { return }
    throw ClusterError(
      .tooLarge, "the request has \(byteCount) bytes, and the limit is \(bytesMax)")
  }

  /// Throws at once if this replica has long been without a leader.
  ///
  /// Waiting for one would use up the time in which the client can try other servers. A load
  /// balancer may choose this host again and again, since it is ready for its other groups.
  func checkLeaderContact() throws(ClusterError) {
    guard self.node.isCutOff else { return }
    // A quiescent replica may only have had no reason to look for its leader.
    self.node.hosting?.wake()
    throw self.replica.explained(
      ClusterError(.unavailable, "no leader is in contact with this server", cause: .noLeader))
  }

  /// Returns the deadline of a client's write, or throws `tooLate` if the write is stale.
  ///
  /// A write may be delayed, for example in a suspended process, while its client retries it
  /// elsewhere. It must not be applied after the idempotency key of that retry has expired.
  func deadline(for write: ClientRequest, _ sent: (at: Int64, keyLifetime: Int64))
    throws(ClusterError) -> Deadline
  {
    let full: Deadline = self.node.clock.deadline(in: write.limit)
    let keyLifetime = sent.keyLifetime
    guard keyLifetime == self.keyLifetimeForClients else { throw .tooLate }
    guard let departure = write.departure, departure.run != self.shared.run else {
      let age = self.node.clock.now() - Instant(nanoseconds: sent.at)
      guard max(age, .zero - age) < write.limit else { throw .tooLate }
      return full.shortened(by: max(age, .zero))
    }
    // The client greeted a different server or process, so use the cluster's time. Retries end
    // after half of the key lifetime, which leaves a quarter for clock skew.
    let age = self.forwarding.now - departure.time
    guard keyLifetime == 0 || max(age, .zero - age) < .nanoseconds(keyLifetime / 4) else {
      throw .tooLate
    }
    return full
  }

  /// Waits for the events after a position, and returns none if `limit` passes without any.
  ///
  /// It throws instead of returning none if this replica may be missing events. It sends no message
  /// to other servers, so an idle group stays quiescent.
  func poll(after position: EventPosition, within limit: Duration)
    async throws(ClusterError) -> [EncodedEvent]
  {
    let result = await withTaskGroup(of: Result<[EncodedEvent], ClusterError>?.self) { group in
      group.addTask {
        do throws(ClusterError) {
          return .success(try await self.replica.application.events(after: position))
        } catch {
          return .failure(error)
        }
      }
      group.addTask {
        await self.replica.stopping.value(within: limit, on: self.node.clock).map {
          .failure(.stopping)
        }
      }
      defer { group.cancelAll() }
      return await group.next() ?? nil
    }
    if let result { return try result.get() }
    // Delivery to subscribers is paced, so events may be available although the wait timed out.
    if let events = self.forwarding.application?.availableEvents(after: position), !events.isEmpty {
      return events
    }
    // A replica that has been quiescent since its start cannot show that it is current.
    if let reason = await self.replica.notReadyReason(), await !self.isQuiescentInContact {
      throw ClusterError(.unavailable, reason)
    }
    return []
  }

  private var isQuiescentInContact: Bool {
    get async { self.node.hosting?.isQuiescent == true ? await self.node.hasLeaderContact : false }
  }
}
