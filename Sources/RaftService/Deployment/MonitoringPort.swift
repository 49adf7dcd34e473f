import Raft
import RaftCluster
import RaftConcurrency
import RaftHTTP

extension RaftServer {
  /// Opens a port with `/livez`, `/readyz` and `/metrics`, which stays open until the server has stopped.
  ///
  /// Call it before ``run()``. The port has its own thread, so the probes respond while the application is
  /// busy. It speaks plain HTTP and asks for no credentials.
  ///
  /// - Parameter address: The `host:port` to listen at; port 0 lets the system choose.
  /// - Returns: The address of the port.
  /// - Throws: `SocketAddressError` or `SocketError` if the port cannot be opened; `ClusterError` for
  ///   the replica of a group.
  @discardableResult
  public func serveProbesAndMetrics(at address: String) async throws -> String {
    guard case .standalone = self.role else {
      throw ClusterError(.invalid, "a group has no probes of its own: call the method of its host")
    }
    return try await MonitoringPort(
      liveness: { self.liveness }, readiness: { await self.readiness },
      metrics: { await self.prometheusText }
    ).open(at: address, until: self.replica.stopped)
  }
}

extension RaftHost {
  /// Opens a port with the probes and metrics of the host; see ``RaftServer/serveProbesAndMetrics(at:)``.
  @discardableResult
  public func serveProbesAndMetrics(at address: String) async throws -> String {
    try await MonitoringPort(
      liveness: { self.liveness }, readiness: { await self.readiness },
      metrics: { await self.prometheusText }
    ).open(at: address, until: self.registry.replica.stopped)
  }
}

/// The routes for service managers, load balancers and Prometheus.
private struct MonitoringPort: Sendable {
  let liveness: @Sendable () -> ProbeResult
  let readiness: @Sendable () async -> ProbeResult
  let metrics: @Sendable () async -> String

  func open(at text: String, until stopped: Promise<Void>) async throws -> String {
    let address = try SocketAddress(parsing: text)
    let loop = try EventLoop.start(named: "raft-probes")
    // Strangers must not use up the descriptors of the server.
    var settings = HTTPServer.Configuration(connections: 64, handlerTimeout: .seconds(10))
    (settings.handlerExecutor, settings.screen) = (loop, { _ in .limit(bodyBytes: 0) })
    settings.browserGuard = HTTPServer.BrowserGuard(names: [address.host])
    let port: HTTPServer
    do {
      port = try await HTTPServer.bind(to: address, on: loop, settings) {
        await self.respond(to: $0)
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

  private func respond(to request: HTTPRequest) async -> HTTPResponse {
    let result: ProbeResult
    switch (request.method, request.path) {
    case (.get, "/livez"): result = self.liveness()
    case (.get, "/readyz"): result = await self.readiness()
    case (.get, "/metrics"):
      var response = await HTTPResponse.text(self.metrics())
      response.headers["Content-Type"] = PrometheusText.contentType
      return response
    default: return .text("use GET /livez, /readyz or /metrics\n", .notFound)
    }
    return .text("\(result)\n", HTTPStatus(result.httpStatus))
  }
}
