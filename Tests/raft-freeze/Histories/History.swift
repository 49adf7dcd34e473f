#if !BEFORE_0_3
import Foundation
import RaftService

/// Takes three real servers or hosts through all rounds, and leaves their stopped directories.
///
/// It also leaves a backup of the early round and, where the release has one, an archive of the whole
/// log. Only the settings that this needs differ from the defaults.
struct History<Kind: Journal>: Sendable {
  let layout: Layout

  func runServers() async throws {
    var servers: [RaftServer<Kind.Machine>] = []
    for (index, address) in Layout.peers.enumerated() {
      let directory = self.layout.directory(of: index + 1)
      let server = try await RaftServer(
        Kind.makeMachine(in: directory), at: address, in: directory, peers: Layout.peers
      ) { options in
        options.configuration.entriesKept = 0
        try self.scheduleBackups(in: &options)
      }
      Task { try await server.run() }
      servers.append(server)
    }
    for server in servers { try await server.waitUntilReady() }
    try await self.run(on: servers) { _ = try await servers[0].backUp(to: self.layout.backup) }
  }

  func runHosts() async throws {
    var hosts: [RaftHost<Kind.Machine>] = []
    for (index, address) in Layout.peers.enumerated() {
      let host = try await RaftHost(
        at: address, in: self.layout.directory(of: index + 1), peers: Layout.peers,
        machine: { Kind.makeMachine(in: $0.directory) },
        configure: { options in
          options.configuration.entriesKept = 0
          options.server.configuration.snapshotAfter = 40
          #if !BEFORE_0_4
          // Zones give the registry its second version.
          options.server.zone = "zone-\(index + 1)"
          #endif
          try self.scheduleBackups(in: &options.server)
        })
      Task { try await host.run() }
      hosts.append(host)
    }
    for host in hosts { try await host.waitUntilReady() }
    for group in RaftHost<Kind.Machine>.groups {
      _ = try await hosts[0].createGroup(group, on: [1, 2, 3])
    }
    // A program cannot ask the registry for a snapshot, so its log must grow until it takes one.
    try await poll(for: "snapshots of the registry") {
      try await self.createAndRemoveGroup(at: hosts[0])
      return self.registrySnapshots.allSatisfy { !$0.isEmpty }
    }
    var snapshots: [[String]] = []
    try await self.run(on: hosts) {
      try await self.backUp(hosts[0])
    } changeRegistry: {
      snapshots = self.registrySnapshots
      _ = try await hosts[0].createGroup(Report.newestGroup, on: Report.newestGroupServers)
      try await Kind.write(
        Entry(Report.newestGroup), key: nil, at: hosts[0].group(Report.newestGroup))
      try await self.createAndRemoveGroup(at: hosts[0])
    }
    // The hosts take their snapshots at different entries; one that must replay the changes is enough.
    guard zip(self.registrySnapshots, snapshots).contains(where: ==) else {
      throw HistoryError.laterSnapshot
    }
  }

  /// The names of the registry's snapshot files on each host.
  private var registrySnapshots: [[String]] {
    (1...3).map { number in
      let directory = "\(self.layout.directory(of: number))/directory/snapshots"
      let names: [String] = FileManager.default.subpaths(atPath: directory) ?? []
      return names.filter { $0.hasSuffix(".snapshot") }.sorted()
    }
  }

  private func createAndRemoveGroup(at host: RaftHost<Kind.Machine>) async throws {
    _ = try await host.createGroup("removed", on: [1, 2, 3])
    try await Kind.write(Entry("removed"), key: nil, at: host.group("removed"))
    _ = try await host.removeGroup("removed")
  }

  private func scheduleBackups(in options: inout ServerOptions) throws {
    #if !BEFORE_0_6
    try FileManager.default.createDirectory(
      atPath: self.layout.archive, withIntermediateDirectories: true)
    options.backups = BackupSchedule(in: self.layout.archive, logEvery: .seconds(1))
    #endif
  }

  /// A backup builds snapshots, so the schedule's first one must precede the entries that stay in the log.
  private func waitForScheduledBackup() async throws {
    #if !BEFORE_0_6
    try await poll(for: "the scheduled backup") {
      FileManager.default.subpaths(atPath: self.layout.archive)?.contains { path in
        path.hasSuffix(".backup") && !path.contains(".partial")
      } ?? false
    }
    #endif
  }

  private func backUp(_ host: RaftHost<Kind.Machine>) async throws {
    #if BEFORE_0_4
    for group in RaftHost<Kind.Machine>.groups {
      _ = try await host.group(group).backUp(to: self.layout.backup(of: group))
    }
    #else
    _ = try await host.backUp(to: self.layout.backup)
    #endif
    #if !BEFORE_0_7
    // This keeps the group's state, but gives the registry its third version.
    try await host.replaceGroup("globex", restoring: self.layout.backup)
    #endif
  }

  private func run<Holder: ReplicaHolder<Kind.Machine>>(
    on holders: [Holder], backUp: () async throws -> Void,
    changeRegistry: () async throws -> Void = {}
  ) async throws {
    try await self.write(.early, on: holders)
    try await Layout.save(self.report([.early], at: holders[0]), at: self.layout.backupReport)
    try await backUp()
    try await self.waitForScheduledBackup()
    var snapshotChecks: [() throws -> Void] = []
    for group in Holder.groups {
      snapshotChecks.append(try await RaftNode.compact(holders.replicas(of: group).map(\.node)))
    }
    try await self.write(.middle, on: holders)
    try await changeRegistry()
    for group in Holder.groups {
      let nodes = try await holders.replicas(of: group).map(\.node)
      try await RaftNode.leader(among: nodes).raiseMachineVersion(to: 2)
    }
    await holders[2].shutdown()
    let majority = Array(holders.prefix(2))
    try await self.write(.late, on: majority)
    try await Layout.save(self.report(Round.allCases, at: holders[0]), at: self.layout.report)
    for holder in majority { await holder.shutdown() }
    for check in snapshotChecks { try check() }
  }

  private func write<Holder: ReplicaHolder<Kind.Machine>>(_ round: Round, on holders: [Holder])
    async throws
  {
    for group in Holder.groups {
      try await round.write(to: Kind.self, on: holders.replicas(of: group))
    }
  }

  /// Reads the replicas when they have been unchanged for three intervals of the archive.
  ///
  /// By then the last completions are applied, and the archive has all entries.
  private func report<Holder: ReplicaHolder<Kind.Machine>>(_ rounds: [Round], at holder: Holder)
    async throws -> Report
  {
    var replicas: [String: ReplicaReport] = [:]
    try await poll(for: "the replicas to come to rest") {
      let former = replicas
      for group in Holder.groups {
        replicas[group] = try await ReplicaReport(of: Kind.self, at: holder.replica(of: group))
      }
      if replicas == former { return true }
      try await ContinuousClock().sleep(for: .seconds(3))
      return false
    }
    return Report(time: SystemClock().timestamp().nanoseconds, rounds: rounds, replicas: replicas)
  }
}
#endif
