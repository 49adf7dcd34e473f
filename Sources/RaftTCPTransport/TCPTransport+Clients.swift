package import Raft
internal import RaftConcurrency
internal import Synchronization

extension TCPTransport {
  /// Sends the call of a `RaftClient` over a connection with frames, which other calls share.
  ///
  /// It is sent over HTTP if the server takes no frames from this client.
  ///
  /// - Parameter isPoll: Whether the call waits for events.
  package func callOverFrames(
    _ body: [UInt8], at address: String, by choice: ConnectionChoice, isPoll: Bool = false,
    within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    // The call runs in its own task, since cancellation does not end the wait for a frame.
    let result = Promise<Result<[UInt8], TransportError>>()
    Task(executorPreference: self.executor) {
      do throws(TransportError) {
        let response: [UInt8] = try await self.exchange(
          body, at: address, by: choice, isPoll: isPoll, within: limit)
        result.fulfill(.success(response))
      } catch {
        result.fulfill(.failure(error))
      }
    }
    return try await (result.value() ?? .failure(.connectionLost("the call was cancelled"))).get()
  }

  /// Creates another connection, which connects on its first call; `nil` if the address is invalid.
  func openClientConnection(to address: String) -> ClientConnection? {
    self.frameConnection(to: Member(id: 0, address: address), as: .client).map { frames in
      self.clientConnections.withLock { $0.add(frames, to: address) }
    }
  }

  private func exchange(
    _ body: [UInt8], at address: String, by choice: ConnectionChoice, isPoll: Bool,
    within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let start: ContinuousClock.Instant = .now
    if let connection = choice.connection(to: address, isPoll: isPoll, of: self) {
      defer { if isPoll { connection.pollCount.subtract(1, ordering: .relaxed) } }
      let responseCount: Int = connection.responseCount.load(ordering: .relaxed)
      do throws(TransportError) {
        let response: [UInt8] = try await connection.frames.call(
          ServiceRequest.clientCall, body,
          contact: Contact(group: 0, cluster: nil, sender: 0, receiver: 0), within: limit)
        connection.responseCount.add(1, ordering: .relaxed)
        return response
      } catch .unsupported {
      } catch {
        guard case .timedOut = error, limit >= .seconds(1) else { throw error }
        // A load balancer may route another connection to a server that does not hang.
        choice.leave(connection, to: address)
        // If other calls have got responses meanwhile, only this group is slow.
        if connection.responseCount.load(ordering: .relaxed) == responseCount {
          connection.isSilent.store(true, ordering: .relaxed)
        }
        throw error
      }
    }
    return try await self.call(
      ServiceRequest.clientCall, body, at: address, member: nil, within: limit - (.now - start))
  }
}
