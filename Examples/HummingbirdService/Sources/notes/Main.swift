import CoreMetrics
import Hummingbird
import Logging
import Prometheus
import RaftService
import ServiceLifecycle

/// One of three servers that keep notes together; its node ID is the argument.
@main struct Main {
  static func main() async throws {
    guard let id = CommandLine.arguments.last.flatMap(UInt64.init), (1...3).contains(id) else {
      print("usage: notes 1, notes 2 or notes 3")
      return
    }
    let metrics = PrometheusCollectorRegistry()
    MetricsSystem.bootstrap(PrometheusMetricsFactory(registry: metrics))
    let logger = Logger(label: "notes")

    let server = try await RaftServer(
      id: NodeID(id), machine: Notebook(), at: "127.0.0.1:1710\(id)", in: "notes-\(id)",
      logger: logger)
    server.node.reportMetrics()

    let router = Router()
    addRoutes(to: router, over: server.node)
    router.get("metrics") { _, _ in
      var text: [UInt8] = []
      metrics.emit(into: &text)
      return String(decoding: text, as: UTF8.self)
    }
    let web = Application(
      router: router,
      configuration: ApplicationConfiguration(
        address: .hostname("127.0.0.1", port: 18100 + Int(id))),
      logger: logger)

    // The same server bootstraps the cluster, whenever it is started for the first time.
    async let founding = id == 1 ? server.node.bootstrapOnce(with: Self.members) : false
    // Groups end their last service first: requests that have begun still find the node.
    try await ServiceGroup(
      services: [server, web], gracefulShutdownSignals: [.sigterm, .sigint], logger: logger
    ).run()
    _ = try await founding
  }

  /// Clients find the address of the leader's web server in the membership.
  static let members = (1...3).map { id in
    Member(
      id: NodeID(UInt64(id)), address: "127.0.0.1:1710\(id)",
      metadata: ["http": "127.0.0.1:1810\(id)"])
  }
}
