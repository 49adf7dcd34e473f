#if ServiceLifecycle
public import Raft
public import ServiceLifecycle

/// A server ends in order when its service group shuts down gracefully, as when its task is
/// cancelled: a leader hands its leadership over first.
extension RaftServer: Service {
  /// Runs the server together with the application's services, which should listen to no signals.
  ///
  /// At a shutdown the server reports that it is not ready, shuts the group down gracefully, releases
  /// its locks, transfers its leadership and stops.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself; the error of the group.
  public func run(alongside services: ServiceGroup) async throws {
    try await self.run { try await Self.drainWhenCancelled(services) }
  }

  /// Runs the server together with the application's services until SIGTERM or SIGINT.
  public func runUntilTerminated(alongside services: ServiceGroup) async throws {
    try await self.runUntilTerminated { try await Self.drainWhenCancelled(services) }
  }

  /// Runs the services, and turns a cancellation into their graceful shutdown.
  private static func drainWhenCancelled(_ services: ServiceGroup) async throws {
    // Detach the task, so that the shutdown of an outer service group cannot stop it out of order.
    let running = Task.detached(executorPreference: nil) { try await services.run() }
    try await withTaskCancellationHandler {
      try await running.value
    } onCancel: {
      Task(executorPreference: nil) { await services.triggerGracefulShutdown() }
    }
  }
}

/// A node ends in order when its service group shuts down gracefully, as when its task is cancelled:
/// a leader hands its leadership over first.
extension RaftNode: Service {
  // The module Raft knows no services. So this is `run()` for whoever knows the node as a service, and
  // stays behind Raft's own `run()` for all others.

  /// Runs the node as `run()` does, and stops it also on a graceful shutdown.
  ///
  /// Service groups call this function. Call it as well in a service of your own that has the node
  /// as a part.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  @_implements(Service,run()) @_disfavoredOverload
  public func runAsService() async throws(NodeFailure) {
    let result: Result<Void, NodeFailure>
    do throws(NodeFailure) {
      result = .success(
        try await withGracefulShutdown { () async throws(NodeFailure) in try await self.run() })
    } catch {
      result = .failure(error)
    }
    await self.finishLogs()
    try result.get()
  }
}

/// Runs the body, and cancels it when the service group shuts down gracefully.
func withGracefulShutdown(
  _ body: @escaping @Sendable () async throws(NodeFailure) -> Void
) async throws(NodeFailure) {
  let result = await cancelWhenGracefulShutdown { () async -> Result<Void, NodeFailure> in
    do throws(NodeFailure) {
      return .success(try await body())
    } catch {
      return .failure(error)
    }
  }
  try result.get()
}
#else
import Raft

/// Runs the body; without the trait `ServiceLifecycle` there is no graceful shutdown to heed.
func withGracefulShutdown(
  _ body: () async throws(NodeFailure) -> Void
) async throws(NodeFailure) {
  try await body()
}
#endif
