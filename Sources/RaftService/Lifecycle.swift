import Raft
import RaftConcurrency

/// Responds to the service calls at a port.
protocol ServiceResponder: AnyObject, Sendable {
  func respond(to request: ServiceRequest) async throws -> [UInt8]?
}

/// Where a server is between its creation and its end.
final class Lifecycle: Sendable {
  enum Phase {
    case created, running, closed
  }

  /// Whether this task belongs to the work that a shutdown waits for.
  static let isInWork = TaskLocal(wrappedValue: false)

  let phase = Guarded(Phase.created)
  /// Kept when the shutdown begins.
  let stopping = Promise<Void>()
  /// Kept when the application's work is over, and locks must be released.
  let releasing = Promise<Void>()
  /// The calls that hold a lock, or wait for one.
  let holders = Guarded(0)
  /// Kept when the node takes no more requests.
  let stopped = Promise<Void>()
  /// The server, while it runs.
  ///
  /// It is no closure, since each access to one under a generic lock would wrap it once more.
  let responder = Guarded<(any ServiceResponder)?>(nil)

  /// The host that this server belongs to, while it runs.
  let host = Guarded<(any OperatedHost)?>(nil)

  func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    guard let responder = self.responder.withLock({ $0 }) else {
      throw ClusterError(.unavailable, "the server is not running")
    }
    return try await responder.respond(to: request)
  }
}
