import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON

/// Requests of clients that concern more than one key, and sessions.
extension API {
  func write(
    _ request: WriteRequest
  ) async throws(WriteError) -> ClientWriteResponse<KVResponse> {
    let receipt =
      request.isBasic
      ? try await self.node.write(request.command)
      : try await self.extendedLeadership().write(request.command)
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
    let receipts =
      requests.allSatisfy(\.isBasic)
      ? try await self.node.write(contentsOf: commands)
      : try await self.extendedLeadership().write(contentsOf: commands)
    return self.responses(to: receipts)
  }

  private func responses(to receipts: [KVReceipt]) -> [ClientWriteResponse<KVResponse>] {
    var budget = ResponseBudget(bytes: max(32 << 20, 2 * self.node.configuration.writeBytesMax))
    return receipts.map {
      ClientWriteResponse(logID: $0.logID, data: budget.fit($0.response), membership: nil)
    }
  }

  /// This node as the leader of servers that all know every command.
  private func extendedLeadership() async throws(WriteError) -> RaftNode<KVReplica>.Leadership {
    let leadership: RaftNode<KVReplica>.Leadership
    do throws(ReadError) {
      leadership = try self.node.asLeader()
    } catch {
      guard case .notLeader(let hint) = error else { throw .noQuorum }
      throw .notLeader(hint)
    }
    if let refusal = await self.gate.refusal(in: self.node, over: self.http) {
      throw .notEncodable(refusal)
    }
    return leadership
  }

  /// The names of the commands that this server knows.
  func commands() async -> HTTPResponse {
    let isInMemory = (try? await self.node.read { $0.map != nil }) ?? true
    return Self.response(
      Envelope<_, JSON>.success(isInMemory ? CommandGate.all : CommandGate.basic))
  }

  func list(
    _ request: ListRequest
  ) async throws(LinearizableReadError) -> KVMachine.Listing {
    do throws(ReadError) {
      if !request.isLocal { try await self.node.linearizableRead(.readIndex) }
      let applied = self.appliedIndex
      let listing = try await self.node.read { replica in
        replica.map?.list(
          under: request.prefix, after: request.last, atMost: request.limit, applied: applied)
      }
      guard let listing else { throw .stopped(.storage(Self.mapInDatabase)) }
      return listing
    } catch {
      throw self.refusal(error)
    }
  }

  static let mapInDatabase = StorageError(
    .foreign, "this server keeps its map in RocksDB, and does not list or watch keys")
}
