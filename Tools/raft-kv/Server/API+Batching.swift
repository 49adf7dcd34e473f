import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftSessions

/// Short writes of one key that arrive together, and share one task and one call of the node.
extension API {
  private static let batchedBytesMax = 4 << 10

  /// Whether the request writes one key, so that its response is about as short as it is.
  static func isBatched(_ request: HTTPRequest) -> Bool {
    guard request.method == .post, request.target == "/write",
      request.body.count <= Self.batchedBytesMax, !Self.hasOptions(request)
    else { return false }
    return request.body.starts(with: "{\"Set\":".utf8)
      || request.body.starts(with: "{\"CompareAndSet\":".utf8)
  }

  /// Writes the commands; those that are invalid or rejected are left to ``respond(_:)``.
  func respond(batch requests: [HTTPRequest]) async -> [HTTPResponse?] {
    var responses = [HTTPResponse?](repeating: nil, count: requests.count)
    var (commands, locations): ([KVReplica.Command], [Int]) = ([], [])
    commands.reserveCapacity(requests.count)
    locations.reserveCapacity(requests.count)
    for index in requests.indices {
      guard let command = Self.command(in: requests[index].body),
        command.version == 1 || self.node.metrics.machineVersion >= command.version
      else { continue }
      commands.append(.plain(command))
      locations.append(index)
    }
    typealias Outcome = Envelope<ClientWriteResponse<KVResponse>, WriteError>
    do throws(WriteError) {
      for (index, receipt) in zip(locations, try await self.node.write(contentsOf: commands)) {
        let response = self.response(to: receipt)
        responses[index] = Self.response(Outcome.success(response), size: response.data.textBytes)
      }
    } catch {
      guard error == .outcomeUnknown else { return responses }
      for index in locations {
        responses[index] = Self.response(Outcome.failure(self.counting(error)))
      }
    }
    return responses
  }

  private static func command(in body: [UInt8]) -> KVCommand? {
    body.withUnsafeBufferPointer(KVCommand.init(compact:))
      ?? (try? KVCommand(request: JSONDocument(body, sealing: []).root))
  }
}
