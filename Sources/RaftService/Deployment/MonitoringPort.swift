import Raft
import RaftCluster
import RaftConcurrency
import RaftHTTP

extension RaftServer {
  /// Opens a port with `/livez`, `/readyz` and `/metrics`, which stays open until the server has
  /// stopped.
  ///
  /// Call it before ``run()``. The port has its own thread, so the probes respond while the
  /// application is busy. If a slow call in memory keeps the node from responding, `/readyz` fails
  /// with its name, and `/metrics` has only the figures of calls. The port speaks plain HTTP and
  /// asks for no credentials.
  ///
  /// - Parameter address: The `host:port` to listen at; port 0 lets the system choose.
  /// - Returns: The address of the port.
  /// - Throws: `SocketAddressError` or `SocketError` if the port cannot be opened; `ClusterError`
  ///   for the replica of a group.
  @discardableResult
  public func serveProbesAndMetrics(at address: String) async throws -> String {
    guard case .standalone = self.role else {
      throw ClusterError(.invalid, "a group has no probes of its own: call the method of its host")
    }
    return try await MonitoringPort(
      liveness: { self.liveness }, readiness: { await self.readiness },
      metrics: { await self.prometheusText }, calls: self.shared.calls
    ).open(at: address, until: self.replica.stopped)
  }
}

extension RaftHost {
  /// Opens a port with the probes and metrics of the host; see
  /// ``RaftServer/serveProbesAndMetrics(at:)``.
  @discardableResult
  public func serveProbesAndMetrics(at address: String) async throws -> String {
    try await MonitoringPort(
      liveness: { self.liveness }, readiness: { await self.readiness },
      metrics: { await self.prometheusText }, calls: self.registry.shared.calls
    ).open(at: address, until: self.registry.replica.stopped)
  }
}

/// An HTTP port with the routes for service managers, load balancers and Prometheus.
///
/// It runs on its own event loop, so that it responds even while the server's thread is blocked.
private struct MonitoringPort: Sendable {
  let liveness: @Sendable () -> ProbeResult
  let readiness: @Sendable () async -> ProbeResult
  let metrics: @Sendable () async -> String
  let calls: CallMonitor

  /// How long to wait for the node before checking whether a slow call blocks it.
  ///
  /// It is less than the usual timeout of a probe.
  private static let waitMax: Duration = .milliseconds(800)

  /// Starts to listen until `stopped` is fulfilled, and returns the bound address.
  func open(at text: String, until stopped: Promise<Void>) async throws -> String {
    let address = try SocketAddress(parsing: text)
    let loop = try EventLoop.start(named: "raft-probes")
    // Limit the connections, so that unauthenticated callers cannot use up the server's file
    // descriptors.
    var settings = HTTPServer.Configuration(connections: 64, handlerTimeout: .seconds(10))
    settings.handlerExecutor = loop
    settings.screen = { _ in .limit(bodyBytes: 0) }
    settings.browserGuard = HTTPServer.BrowserGuard(names: [address.host])
    let port: HTTPServer
    do {
      port = try await HTTPServer.bind(to: address, on: loop, settings) {
        await self.respond(to: $0, on: loop)
      }
    } catch {
      await loop.shutdown()
      throw error
    }
    Task(executorPreference: TaskThreads.library) {
      await stopped.wait()
      await port.shutdown(within: .seconds(1))
      await loop.shutdown()
    }
    return "\(port.address)"
  }

  private func respond(to request: HTTPRequest, on loop: EventLoop) async -> HTTPResponse {
    let result: ProbeResult
    switch (request.method, request.path) {
    case (.get, "/livez"): result = self.liveness()
    case (.get, "/readyz"):
      result = await self.value(of: self.readiness, on: loop) {
        ProbeResult(failure: "\($0.subject) \($0.predicate)")
      }
    case (.get, "/metrics"):
      let text: String = await self.value(of: self.metrics, on: loop) { _ in
        var page = PrometheusText()
        page.addReadiness(false)
        return page.text + self.calls.prometheusText
      }
      var response = HTTPResponse.text(text)
      response.headers["Content-Type"] = PrometheusText.contentType
      return response
    default: return .text("use GET /livez, /readyz or /metrics\n", .notFound)
    }
    return .text("\(result)\n", HTTPStatus(result.httpStatus))
  }

  /// Returns the result of `work`, which needs the node's core, or a substitute if a slow call may
  /// be blocking that core.
  private func value<Value: Sendable>(
    of work: @escaping @Sendable () async -> Value, on loop: EventLoop,
    ifBlocked substitute: (CallMonitor.SlowCall) -> Value
  ) async -> Value {
    // A request to the core cannot be cancelled, so it runs in a task that can be abandoned.
    let result = Promise<Value>()
    let task = Task(executorPreference: loop) { result.fulfill(await work()) }
    defer { task.cancel() }
    while !Task.isCancelled {
      if let value = await result.value(within: Self.waitMax) { return value }
      if let call = self.calls.slowCalls.first(where: { $0.end == nil && $0.canBlockCore }) {
        return substitute(call)
      }
    }
    task.cancel()
    return await result.wait()
  }
}
