import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

/// Hosts whose group "a" has `[1, 2]`, and a backup in which it has `[1]`; "b" has `[7, 8]`.
struct ReplacementSite: Sendable {
  typealias Cluster = TestCluster<RaftHost<Entries>>

  /// The requests of a replacement, in their order.
  enum Step: CaseIterable, Sendable {
    case stage, upload, fill, swap
  }

  let cluster: Cluster
  let archive: ArchiveSite
  let backup: String

  static func run(
    servers: Int = 3, on replicas: [NodeID] = [1, 2, 3], isArchiving: Bool = false,
    prepare: (@Sendable (RaftHost<Entries>) -> Void)? = nil,
    _ body: @Sendable (ReplacementSite) async throws -> Void
  ) async throws {
    let archive = try ArchiveSite()
    @Sendable func test(_ cluster: Cluster) async throws {
      let site = ReplacementSite(cluster: cluster, archive: archive, backup: archive.newPath())
      for (name, number) in [("a", 1), ("b", 7)] {
        try await cluster[1].createGroup(name, on: replicas)
        try await cluster.leader(of: name).write(number)
      }
      try await cluster[1].backUp(to: site.backup)
      try await cluster.leader(of: "a").write(2)
      try await cluster.leader(of: "b").write(8)
      try await body(site)
      #expect(try await site.numbers(of: "b") == [7, 8])
    }
    try await TestCluster.runHosts(
      machine: { _ in Entries() }, servers: servers,
      configure: { $1.server.backups = isArchiving ? archive.schedule() : nil }, prepare: prepare,
      body: test)
  }

  func numbers(of name: String = "a") async throws -> [Int] {
    try await self.cluster.leader(of: name).read { $0.numbers }
  }

  func registry() async throws -> GroupRegistry {
    try await self.cluster.leader.registry.read { $0 }
  }

  /// Replaces "a" through a host, and calls the body after the first success of each step.
  ///
  /// If the body throws, the client has crashed, and sends nothing more.
  func replace(
    at id: NodeID = 1, from path: String? = nil,
    after body: @escaping @Sendable (Step) async throws -> Void = { _ in }
  ) async throws {
    let state = Guarded<(done: Set<Step>, hasCrashed: Bool)>(([], false))
    @Sendable func host() throws -> RaftHost<Entries> {
      guard !state.withLock({ $0.hasCrashed }) else { throw CancellationError() }
      guard let host = try? self.cluster[id] else { throw ClusterError(.unavailable, "it is down") }
      return host
    }
    @Sendable func finish(_ step: Step) async throws {
      guard state.withLock({ $0.done.insert(step).inserted }) else { return }
      do { try await body(step) } catch {
        state.withLock { $0.hasCrashed = true }
        throw error
      }
    }
    let client = HostBackupClient(limit: .seconds(20), clock: self.cluster.clock) { call in
      let response: HostBackupCall.Response = try await host().respond(to: call)
      if response == .empty { try await finish(.upload) }
      if response == .filled { try await finish(.fill) }
      return response
    }
    let replacement = GroupReplacement(name: "a", client: client) { call in
      let response: GroupReplacement.Response = try await host().respond(toReplacement: call)
      if case .staged = response { try await finish(.stage) }
      if case .swap = call, response == .done { try await finish(.swap) }
      return response
    }
    try await self.cluster.clock.attending {
      try await replacement.run(restoring: path ?? self.backup)
    }
  }

  /// Leaves a filled successor behind, as a client does that crashes before the switch.
  @discardableResult
  func abandon() async throws -> GroupRegistry.Group {
    await #expect(throws: CancellationError.self) {
      try await self.replace { if $0 == .fill { throw CancellationError() } }
    }
    return try #require(try await self.registry().successor(of: "a"))
  }

  /// Waits until the hosts have only the replicas of "a" and "b", and no marks.
  func expectNoLeftovers() async throws {
    try await self.cluster.wait {
      let registry: GroupRegistry = try await self.registry()
      return try registry.allCounterparts.isEmpty
        && self.cluster.running.allSatisfy { id in
          let host: RaftHost<Entries> = try self.cluster[id]
          let assigned: [UInt64] = registry.groups.compactMap {
            $1.servers.contains(id) ? $1.number : nil
          }
          let names: [String] = try host.options.fileSystem.names(in: host.store.path)
          return host.store.groups.map(\.group) == assigned.sorted()
            && !names.contains { $0.hasPrefix("WITHHELD") }
        }
    }
  }
}
