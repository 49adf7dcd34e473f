import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

/// The subcommand that serves a live page about a cluster.
struct DashboardSubcommand: Equatable, Sendable {
  private let options: OperatorOptions
  private let port: UInt16

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try OperatorOptions(arguments, takesList: true)
    self.port = try arguments.number("port", in: 0...UInt16.max) ?? 0
  }

  /// Prints the address of the page, and serves it until `stop` is kept.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.connect { [servers = self.options.servers] client in
      // Wrong addresses or credentials would leave the page empty for ever.
      let failures = await stop.race { await Self.failures(of: servers, client) }
      guard let failures else { return Report() }
      guard failures.isEmpty else { throw Failure(.failed, failures.joined(separator: "; ")) }
      return try await Dashboard.serve(servers, port: self.port, client: client) { dashboard in
        Output.write("\(dashboard.url)\n")
        _ = await stop.value()
        return Report()
      }
    }
  }

  /// Why each server fails; empty as soon as one responds.
  private static func failures(
    of servers: [String], _ client: @escaping @Sendable (String) -> OperatorClient
  ) async -> [String] {
    await withTaskGroup(of: String?.self) { group in
      for address in servers {
        group.addTask {
          do throws(ClusterError) { _ = try await client(address).status() } catch {
            return error.message
          }
          return nil
        }
      }
      defer { group.cancelAll() }
      var failures: [String] = []
      for await failure in group {
        guard let failure else { return [] }
        failures.append(failure)
      }
      return failures.sorted()
    }
  }
}
