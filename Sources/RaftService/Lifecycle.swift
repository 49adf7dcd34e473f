import Raft
import RaftConcurrency

/// Responds to the service calls at a port.
protocol ServiceResponder: AnyObject, Sendable {
  func respond(to request: ServiceRequest) async throws -> [UInt8]?
}

/// The state of a standalone server between its creation and its end.
final class Lifecycle: Sendable {
  enum Phase {
    case created, running, closed
  }

  /// Whether this task belongs to the work that a shutdown waits for.
  static let isInWork = TaskLocal(wrappedValue: false)

  private let phase = Guarded(Phase.created)
  /// The server, while it runs.
  ///
  /// It is no closure, since each access to one under a generic lock would wrap it once more.
  let responder = Guarded<(any ServiceResponder)?>(nil)
  /// The host that this server belongs to, while it runs.
  let host = Guarded<(any OperatedHost)?>(nil)
  /// How many requests of clients are being handled, by whether they wait for events.
  let clientCalls = Guarded<[Bool: Int]>([:])
  let measures = MetricsCollector()

  /// Enters this phase if the server has neither run nor been closed; returns the previous phase.
  func begin(_ next: Phase) -> Phase {
    self.phase.withLock { phase in
      defer { if phase == .created { phase = next } }
      return phase
    }
  }

  func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    guard let responder = self.responder.withLock({ $0 }) else {
      throw ClusterError(.unavailable, "the server is not running")
    }
    return try await responder.respond(to: request)
  }
}
