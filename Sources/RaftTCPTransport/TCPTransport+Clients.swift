package import Raft
internal import RaftConcurrency

/// The connection of a `RaftClient` to one server, which is closed when nothing refers to it any more.
final class ClientConnection: Sendable {
  let frames: FramePeerConnection

  init(_ frames: FramePeerConnection) { self.frames = frames }

  deinit { self.frames.close() }
}

extension TCPTransport {
  /// Sends the call of a `RaftClient` over the one connection with frames that it has to this server.
  ///
  /// It is sent over HTTP if the server takes no frames from this client.
  package func callOverFrames(_ body: [UInt8], at address: String, within limit: Duration)
    async throws(TransportError) -> [UInt8]
  {
    // In a task of its own, since a cancellation does not end the wait for a frame.
    let result = Promise<Result<[UInt8], TransportError>>()
    Task(executorPreference: self.executor) {
      do throws(TransportError) {
        result.fulfill(.success(try await self.exchange(body, at: address, within: limit)))
      } catch {
        result.fulfill(.failure(error))
      }
    }
    return try await (result.value() ?? .failure(.connectionLost("the call was cancelled"))).get()
  }

  /// Lets further calls of a client use a new connection.
  package func forgetConnection(to address: String) {
    self.clientConnections.withLock { $0[address] = nil }
  }

  private func exchange(_ body: [UInt8], at address: String, within limit: Duration)
    async throws(TransportError) -> [UInt8]
  {
    let connection = self.clientConnections.withLock { connections in
      if connections[address] == nil {
        connections[address] = self.frameConnection(
          to: Member(id: 0, address: address), as: .client
        )
        .map(ClientConnection.init)
      }
      return connections[address]
    }
    defer { extendLifetime(connection) }
    let (name, start) = (ServiceRequest.clientCall, ContinuousClock.now)
    do throws(TransportError) {
      let contact = Contact(group: 0, cluster: nil, sender: 0, receiver: 0)
      if let connection {
        return try await connection.frames.call(name, body, contact: contact, within: limit)
      }
    } catch .unsupported {
    } catch {
      // Further calls get a new connection, which a balancer may give to a server that does not hang.
      if case .timedOut = error, limit >= .seconds(1) {
        self.clientConnections.withLock { if $0[address] === connection { $0[address] = nil } }
      }
      throw error
    }
    return try await self.call(
      name, body, at: address, member: nil, within: limit - (.now - start))
  }
}
