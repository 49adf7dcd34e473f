import Raft
import RaftCluster
import RaftConcurrency

// What a replica does for a `ClientFrontend`.
extension RaftServer {
  /// Handles the call of a ``RaftClient`` at the port of this server.
  func respond(toClient body: [UInt8], from application: String? = nil) async -> [UInt8] {
    guard case .standalone(let lifecycle) = self.role,
      let frontend = lifecycle.clients.withLock({ $0 })
    else { return ClientMessage(header: ClientReply(error: .stopping)).bytes }
    return await frontend.respond(to: body, from: application)
  }

  /// Sets who handles the calls of clients from now on.
  func serveClients(by frontend: (any ClientResponder)?) {
    if case .standalone(let lifecycle) = self.role { lifecycle.clients.withLock { $0 = frontend } }
  }

  package var clientWorkLimit: Int { self.options.clientWorkLimit }

  func checkLength(of byteCount: Int) throws(ClusterError) {
    guard case let bytesMax = self.node.entryBytesMax, byteCount > bytesMax else { return }
    throw ClusterError(
      .tooLarge, "the request has \(byteCount) bytes, and the limit is \(bytesMax)")
  }

  /// A request that was held up, say in a frozen process, must not outlive the key of its retry.
  func timeLeft(for write: ClientRequest, _ sent: (at: Int64, keyLifetime: Int64))
    throws(ClusterError) -> Duration
  {
    let keyLifetime = sent.keyLifetime
    guard keyLifetime == self.keyLifetimeForClients else { throw .tooLate }
    guard let departure = write.departure, departure.run != self.shared.run else {
      let age = self.node.clock.now() - Instant(nanoseconds: sent.at)
      guard max(age, .zero - age) < write.limit else { throw .tooLate }
      return write.limit - max(age, .zero)
    }
    // Retries end after half of the lifetime, so a quarter is left for the clocks of two servers to differ.
    let age = self.forwarding.now - departure.time
    guard keyLifetime == 0 || max(age, .zero - age) < .nanoseconds(keyLifetime / 4) else {
      throw .tooLate
    }
    return write.limit
  }

  /// Waits for events; none after the limit, if this replica would have had any.
  ///
  /// It sends no message, so an idle group stays quiescent.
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
    // The limit may be shorter than the pause for the other subscribers.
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
