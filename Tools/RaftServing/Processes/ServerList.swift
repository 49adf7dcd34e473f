package import RaftCommandLine
package import RaftConcurrency
package import RaftHTTP

/// The server processes of one cluster.
package final class ServerList<ID: Equatable & Sendable>: Sendable {
  private let servers = Guarded<[ServerProcess<ID>]>([])

  /// Creates an empty list.
  package init() {}

  /// All servers, in the order in which they were added.
  package var all: [ServerProcess<ID>] { self.servers.withLock { $0 } }
  /// The end of each server's log.
  package var logTails: String { self.all.map(\.logTail).joined() }

  /// The server with this node ID.
  package func server(_ id: ID) -> ServerProcess<ID>? { self.all.first { $0.id == id } }

  /// Adds a server.
  package func add(_ server: ServerProcess<ID>) { self.servers.withLock { $0.append(server) } }

  /// Starts raft-kv or sensor-fleet on free ports, and adds it; restarts omit the options `once`.
  package func serve(
    _ id: ID, program: String, data: String, options: [String], once: [String]
  ) async throws(Failure) -> ServerProcess<ID> {
    let location = try ServerLocation(data: data)
    let server = ServerProcess(id, at: location) { $0.serve(program, id: id) + options }
    try await server.startOnFreePorts(with: once)
    self.add(server)
    return server
  }

  /// Runs the action for all servers concurrently; throws the first error after all have finished.
  package func concurrently(
    _ action: @escaping @Sendable (ServerProcess<ID>) async throws -> Void
  ) async throws(Failure) {
    let results = await self.all.concurrentMap { server in
      await outcome { try await action(server) }
    }
    for result in results { try result.get() }
  }

  /// Kills all processes.
  package func killAll() async { try? await self.concurrently { await $0.kill() } }

  /// Polls until `find` returns a value; fails early if a server has failed.
  package func find<Value>(
    _ what: String, within timeout: Duration = .seconds(60), _ find: () async -> Value?
  ) async throws(Failure) -> Value {
    try await poll(for: what, within: timeout) { () throws(Failure) in
      if let value = await find() { return value }
      if let failure = self.all.flatMap(\.failures).first { throw Failure(.failed, failure) }
      return nil
    }
  }

  /// Polls until the condition holds; fails early if a server has failed.
  package func wait(
    for what: String, within timeout: Duration = .seconds(60), _ condition: () async -> Bool
  ) async throws(Failure) {
    try await self.find(what, within: timeout) { await condition() ? () : nil }
  }

  /// Runs a scenario that gets a temporary directory and an HTTP client, and adds its servers here.
  ///
  /// However it ends, the servers are killed, and the directory is removed unless it is to be kept.
  package func run(
    prefix: String, isDataKept: Bool, _ client: HTTPClient.Configuration, _ timeline: Timeline,
    until stop: Promise<ExitCode>,
    _ scenario: @escaping @Sendable (String, HTTPClient) async throws -> Report
  ) async throws(Failure) -> Report {
    let directory = try TemporaryDirectory(prefix: prefix)
    defer {
      if isDataKept {
        timeline.report("the data is in \(directory.path)")
      } else {
        directory.remove()
      }
    }
    return try await HTTPClient.with(client) { http in
      let result = await stop.race { await outcome { try await scenario(directory.path, http) } }
      let logs = self.logTails
      await self.killAll()
      switch result {
      case .success(let report):
        return report
      case .failure(let failure):
        timeline.report("FAILED: \(failure)")
        throw Failure(.failed, "the run failed\n\(logs)")
      case nil:
        timeline.report("interrupted: all servers were stopped")
        return Report(code: stop.current ?? .interrupted)
      }
    }
  }
}

/// Calls `find` until it returns a value, since other processes cannot report their changes.
package func poll<Value>(
  for what: String, within timeout: Duration, _ find: () async throws(Failure) -> Value?
) async throws(Failure) -> Value {
  let deadline = ContinuousClock.now + timeout
  while true {
    if let value = try await find() { return value }
    if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
    guard .now < deadline else {
      throw Failure(.failed, "timed out after \(timeout.forPeople) waiting for \(what)")
    }
    try? await ContinuousClock().sleep(for: .milliseconds(40))
  }
}
