import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting
import TestServers

@testable import raft_freeze

/// What differs between servers and hosts in a `TestCluster`.
protocol TestedHolder<Machine>: ReplicaHolder, RunnableServer {
  /// Runs a test with three peers, of which none is started.
  static func stage(
    machine: @escaping @Sendable (_ directory: String) -> Machine,
    body: @Sendable (TestCluster<Self>) async throws -> Void
  ) async throws

  /// The path of the data directory on the simulated disk, given the real directory.
  static func simulatedDirectory(for directory: String) -> String
}

extension RaftServer: TestedHolder {
  static func stage(
    machine: @escaping @Sendable (String) -> Machine,
    body: @Sendable (TestCluster<RaftServer>) async throws -> Void
  ) async throws {
    try await TestCluster.stage(peers: 3, machine: machine, alongside: { _ in }, body: body)
  }

  static func simulatedDirectory(for directory: String) -> String { "/data" }
}

extension RaftHost: TestedHolder {
  static func stage(
    machine: @escaping @Sendable (String) -> Machine,
    body: @Sendable (TestCluster<RaftHost>) async throws -> Void
  ) async throws {
    try await TestCluster.stageHosts(peers: 3, machine: { machine($0.directory) }, body: body)
  }

  static func simulatedDirectory(for directory: String) -> String { directory }
}

extension TestCluster where Server: TestedHolder {
  /// Starts three servers on frozen directories, at the addresses that these record.
  ///
  /// A test cluster has the log on a simulated disk, and the database and the apply marker in a real
  /// directory. So both get all files.
  func start(from layout: Layout) async throws {
    for (index, address) in Layout.peers.enumerated() {
      let (number, disk) = (index + 1, SimulatedFileSystem(journal: .nothing))
      let (source, directory) = (layout.directory(of: number), "\(try self.directory)/\(number)")
      try SystemFileSystem().copy(source, to: directory)
      try disk.copy(source, to: Server.simulatedDirectory(for: directory))
      self.install(disk, at: number)
      try await self.start(number) { options in
        (options.address, options.peers) = (address, Layout.peers)
        // Otherwise a server that cannot read its own files would get its peers' data, and pass.
        options.repairsCorruption = false
        if Server.self == RaftServer<Server.Machine>.self {
          options.configuration.applyMarker = "\(directory)/APPLYING"
        }
      }
    }
    try await self.waitUntilReady()
  }

  /// The errors in the log output, except those about the journals' own failures.
  var unexpectedErrors: [NodeLogger.Record] {
    self.logRecords.filter { record in
      record.level == .error
        && !["command is incomplete", "effect given up"].contains(record.message)
    }
  }

  /// Sets the clocks to a minute after a report, so that its keys, leases and timers are still pending.
  func setClocks(soonAfter nanoseconds: UInt64) {
    self.setClocks(offBy: Timestamp(nanoseconds: nanoseconds) + .seconds(60) - self.now)
  }

  /// Stops or crashes all servers, and starts them again.
  func restartAll(crashing: Bool) async throws {
    for id in self.ids { try await crashing ? self.crash(id) : self.stop(id) }
    for id in self.ids { try await self.restart(id) }
    try await self.waitUntilReady()
  }

  /// Lets each replica build a snapshot of all that it has applied.
  func buildSnapshots() async throws {
    for group in Server.groups {
      for node in try await self.replicas(of: group).map(\.node) {
        let applied = node.metrics.applied
        node.triggers.buildSnapshot()
        try await self.wait { node.metrics.snapshot.nextIndex >= applied.nextIndex }
      }
    }
  }

  func replicas(of group: String) async throws -> [RaftServer<Server.Machine>] {
    try await self.ids.map { try self[$0] }.replicas(of: group)
  }
}

extension FileSystem {
  /// Copies a real directory into this file system, durably.
  fileprivate func copy(_ source: String, to directory: String) throws {
    let real = SystemFileSystem()
    try self.createDirectoryDurably(directory)
    for name in try real.names(in: source) {
      let (from, to) = (FilePath.joining(source, name), FilePath.joining(directory, name))
      if try real.status(of: from)?.kind == .directory {
        try self.copy(from, to: to)
      } else {
        try self.replaceFile(at: to, with: real.readFile(at: from))
      }
    }
  }
}
