import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
package import RaftService
import RaftServing
import TestPace
package import Testing

/// A directory and addresses for servers of any machine, all of which are stopped afterwards.
package final class BackupSite: Sendable {
  package static let limit = Duration.seconds(30).patient

  package let directory: String
  package let addresses: [String]
  private let running = Guarded<[@Sendable () async -> Void]>([])
  private let records = Guarded<[NodeLogger.Record]>([])

  package var file: String { "\(self.directory)/state.backup" }

  private init(in directory: String) throws {
    self.directory = directory
    self.addresses = try (0..<3).map { _ in "\(try ServerPlace(data: "").raft)" }
  }

  package static func with(_ body: (BackupSite) async throws -> Void) async throws {
    let directory = try TemporaryFolder(prefix: "raft-backup-tests-")
    defer { directory.remove() }
    let site = try BackupSite(in: directory.path)
    do { try await body(site) } catch {
      Issue.record(error, "\(site.records.withLock { $0.suffix(30).map(\.description) })")
    }
    await site.stopAll()
  }

  /// The directory of the server at a place.
  package func directory(_ name: String, at place: Int = 0) -> String {
    "\(self.directory)/\(name)-\(place + 1)"
  }

  /// Starts the server at a place, among so many peers.
  package func start<Machine: StateMachine>(
    _ machine: Machine, in name: String, at place: Int = 0, of count: Int = 1,
    _ configure: (inout ServerOptions) -> Void = { _ in },
    snapshots: (any SnapshotStore) -> any SnapshotStore = { $0 }
  ) async throws -> (server: RaftServer<Machine>, end: Task<Void, any Error>) {
    var options = ServerOptions(address: self.addresses[place])
    options.peers = Array(self.addresses.prefix(count))
    options.logger = NodeLogger { record in self.records.withLock { $0.append(record) } }
    configure(&options)
    let id = NodeID(UInt64(place + 1))
    let store = try await FileStore.open(directory: self.directory(name, at: place), node: id)
    let server = try await RaftServer(
      id: id, machine: machine, logStore: store.log, snapshotStore: snapshots(store.snapshots),
      options: options)
    let end = Task { try await server.run() }
    self.running.withLock {
      $0.append {
        await server.shutdown()
        _ = await end.result
      }
    }
    return (server, end)
  }

  /// Starts servers, and waits until they are ready.
  package func cluster<Machine: StateMachine>(
    _ machine: Machine, in name: String, of count: Int = 3,
    _ configure: (inout ServerOptions) -> Void = { _ in }
  ) async throws -> [RaftServer<Machine>] {
    var servers: [RaftServer<Machine>] = []
    for place in 0..<count {
      servers.append(
        try await self.start(machine, in: name, at: place, of: count, configure).server)
    }
    for server in servers { try await server.waitUntilReady(within: Self.limit) }
    return servers
  }

  package func stopAll() async {
    for stop in self.running.withLock({ exchange(&$0, with: []) }) { await stop() }
  }

  package func count(ofMessage message: String) -> Int {
    self.records.withLock { $0.count { $0.message == message } }
  }

  /// The names of backups and of their unfinished files.
  package func backups() throws -> [String] {
    try SystemFileSystem().names(in: self.directory).filter { $0.contains("backup") }
  }

  package static func until(
    sourceLocation: SourceLocation = #_sourceLocation, _ condition: () async throws -> Bool
  ) async throws {
    let deadline = ContinuousClock.now + Self.limit
    while try await !condition() {
      try #require(ContinuousClock.now < deadline, sourceLocation: sourceLocation)
      _ = await Promise<Void>().value(within: .milliseconds(10))
    }
  }
}
