import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON

/// Requests of clients that concern more than one key, and sessions.
extension API {
  func write(
    _ request: WriteRequest
  ) async throws(WriteError) -> ClientWriteResponse<KVResponse> {
    if KVReplica.version(of: request.command) > 1 { try await self.versions.raise() }
    do { return self.response(to: try await self.node.write(request.command)) } catch {
      throw self.counting(error)
    }
  }

  /// Tells the server's monitor of an error, unless the client has caused it or is sent on.
  func counting(_ error: WriteError) -> WriteError {
    let reason: WriteMonitor.Reason? =
      switch error {
      case .notLeader(nil), .noQuorum: .unavailable
      case .overloaded: .overloaded
      case .storageFull: .storageFull
      case .outcomeUnknown: .outcomeUnknown
      default: nil
      }
    if let reason, !Task.isCancelled { self.node.noteFailedWrite(reason, "\(error)") }
    return error
  }

  func response(to receipt: KVReceipt) -> ClientWriteResponse<KVResponse> {
    // Any other response has one value at most.
    guard case .transaction = receipt.response.addition else {
      return ClientWriteResponse(logID: receipt.logID, data: receipt.response, membership: nil)
    }
    return self.responses(to: [receipt])[0]
  }

  /// Writes several commands, in order, without others between them.
  func writeMany(
    _ requests: [WriteRequest]
  ) async throws(WriteError) -> [ClientWriteResponse<KVResponse>] {
    let commands = requests.map(\.command)
    if commands.contains(where: { KVReplica.version(of: $0) > 1 }) {
      try await self.versions.raise()
    }
    do { return self.responses(to: try await self.node.write(contentsOf: commands)) } catch {
      throw self.counting(error)
    }
  }

  private func responses(to receipts: [KVReceipt]) -> [ClientWriteResponse<KVResponse>] {
    var budget = ResponseBudget(bytes: max(32 << 20, 2 * self.node.configuration.writeBytesMax))
    return receipts.map {
      ClientWriteResponse(logID: $0.logID, data: budget.fit($0.response), membership: nil)
    }
  }

  func list(
    _ request: ListRequest
  ) async throws(LinearizableReadError) -> KVMachine.Listing {
    do throws(ReadError) {
      if request.isLocal {
        try self.requireFilled()
      } else {
        try await self.node.linearizableRead(.readIndex)
      }
      let applied = self.appliedIndex
      let listing = try await self.node.inspect { replica in
        Result {
          guard let map = replica.map else { throw Self.mapInDatabase }
          return try map.list(
            under: request.prefix, after: request.last, atMost: request.limit, applied: applied)
        }
      }
      return try listing.mapError {
        ReadError.stopped(.storage($0 as? StorageError ?? StorageError(.io, "\($0)")))
      }.get()
    } catch {
      throw self.rejection(error)
    }
  }

  static let mapInDatabase = StorageError(
    .foreign, "this server keeps its map in RocksDB, and does not list or watch keys")
}
