import Raft
import RaftCluster
import RaftConcurrency

/// The state of a standalone server between its creation and its end.
final class Lifecycle: Sendable {
  enum Phase {
    case created, running, closed
  }

  /// Whether this task belongs to the work that a shutdown waits for.
  static let isInWork = TaskLocal(wrappedValue: false)

  private let phase = Guarded(Phase.created)
  /// The handlers of the port, while the server runs.
  let calls = Guarded<ServiceTable?>(nil)
  /// The host that this server belongs to, while it runs.
  let host = Guarded<(any GroupHost)?>(nil)
  /// Who handles the calls of clients, while the server or its host runs.
  let clients = Guarded<(any ClientResponder)?>(nil)
  let measures = MetricsCollector()
  let directory: DataDirectory?

  init(directory: DataDirectory?) { self.directory = directory }

  /// Enters this phase if the server has neither run nor been closed; returns the previous phase.
  func begin(_ next: Phase) -> Phase {
    self.phase.withLock { phase in
      defer { if phase == .created { phase = next } }
      return phase
    }
  }

  func respond(to request: ServiceRequest, allowsOperators: Bool) async throws -> [UInt8]? {
    guard let calls = self.calls.withLock({ $0 }) else {
      throw ClusterError(.unavailable, "the server is not running")
    }
    guard allowsOperators || !request.name.hasPrefix(ServiceRequest.operatorPrefix) else {
      throw OperatorsNotAllowed()
    }
    return try await calls.respond(to: request)
  }
}

private struct OperatorsNotAllowed: Error, CustomStringConvertible {
  var description: String {
    "the server does not allow operators: set ServerOptions.allowsOperators, RAFT_ALLOW_OPERATORS or --allow-operators"
  }
}
