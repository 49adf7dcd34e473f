package import Raft
internal import RaftConcurrency

extension TCPTransport {
  /// Sends the call of a `RaftClient` over the one connection with frames that it has to this server.
  ///
  /// It is sent over HTTP if the server takes no frames from clients. A cancellation does not end it.
  package func callOverFrames(_ body: [UInt8], at address: String, within limit: Duration)
    async throws(TransportError) -> [UInt8]
  {
    let connection = self.clientConnections.withLock { connections in
      if connections[address] == nil {
        connections[address] = self.frameConnection(
          to: Member(id: 0, address: address), as: .client)
      }
      return connections[address]
    }
    let (name, start) = (ServiceRequest.clientCall, ContinuousClock.now)
    do throws(TransportError) {
      let contact = Contact(group: 0, cluster: nil, sender: 0, receiver: 0)
      if let connection {
        return try await connection.call(name, body, contact: contact, within: limit)
      }
    } catch .unsupported {
    } catch {
      // The server may be gone without a trace, and another may have its address.
      if case .timedOut = error {
        self.clientConnections.withLock { if $0[address] === connection { $0[address] = nil } }
        connection?.close()
      }
      throw error
    }
    return try await self.call(
      name, body, at: address, member: nil, within: limit - (.now - start))
  }
}
