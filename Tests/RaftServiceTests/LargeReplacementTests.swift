import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import Testing

@testable import RaftService

@Suite("Replacing a large group")
struct LargeReplacementTests {
  private struct Texts: SynchronousStateMachine, Codable {
    var texts: [String] = []

    mutating func apply(_ text: String, in context: ApplyContext) { self.texts.append(text) }
  }

  /// Hosts whose group "a" has 10 texts, and a backup of 4 pieces in which it has 9.
  private struct Site: Sendable {
    let cluster: TestCluster<RaftHost<Texts>>
    let file: String

    static func run(
      snapshotTime: Duration = .zero, _ body: @Sendable (Site) async throws -> Void
    ) async throws {
      let archive = try ArchiveSite()
      let clock = Guarded<(any NodeClock)?>(nil)
      try await TestCluster.runHosts(
        machine: { _ in Texts() },
        configure: { _, options in
          guard let make = options.server.makeTransport else { return }
          options.server.makeTransport = {
            SlowSnapshots(base: try make()) {
              await clock.withLock { $0 }?.sleep(for: snapshotTime)
            }
          }
        },
        body: { cluster in
          let path: String = archive.newPath()
          try await cluster[1].createGroup("a")
          for _ in 0..<9 {
            try await cluster.leader(of: "a").write(String(repeating: "x", count: 100_000))
          }
          try await cluster[1].backUp(to: path)
          try await cluster.leader(of: "a").write("later")
          clock.withLock { $0 = cluster.clock }
          try await body(Site(cluster: cluster, file: HostBackupInfo.file(of: "a", in: path)))
        })
      withExtendedLifetime(archive) {}
    }

    func textCount() async throws -> Int {
      try await self.cluster.leader(of: "a").read { $0.texts.count }
    }

    /// Replaces "a" with the limit of `raftctl`; a step for which `intercept` has a response is not sent.
    func replace(
      intercept: @escaping @Sendable (HostBackupCall.Step) async -> HostBackupCall.Response? = {
        _ in nil
      }
    ) async throws {
      let host: RaftHost<Texts> = try self.cluster[1]
      let client = HostBackupClient(limit: .seconds(10), clock: self.cluster.clock) { call in
        if case .relay(let step, _, _) = call, let response = await intercept(step) {
          return response
        }
        return await host.respond(to: call)
      }
      let replacement = GroupReplacement(name: "a", client: client) {
        await host.respond(toReplacement: $0)
      }
      try await self.cluster.clock.attending { try await replacement.run(restoring: self.file) }
    }
  }

  private static let timeout: HostBackupCall.Response = .failed(
    ClusterError(.unavailable, "timeout"))

  @Test("A replacement waits for snapshots that take longer than all its limits")
  func slowSnapshots() async throws {
    try await Site.run(snapshotTime: .seconds(60)) { site in
      let start: Timestamp = site.cluster.now
      try await site.replace()
      #expect(site.cluster.now >= start + .seconds(60))
      #expect(try await site.textCount() == 9)
    }
  }

  @Test(
    "A late failure is retried from its piece, and from the start if a crash has lost another",
    arguments: [false, true])
  func resumption(losesPiece: Bool) async throws {
    try await Site.run { site in
      try await site.cluster.advance(by: .seconds(1))
      let pieces = Guarded<[Int]>([])
      try await site.replace { step in
        guard case .upload(_, let offset, _) = step else { return nil }
        let count: Int = pieces.withLock { pieces in
          pieces.append(offset / BackupSource.pieceBytes)
          return pieces.count
        }
        await site.cluster.clock.sleep(for: .seconds(8))
        if losesPiece, count == 3 { return .empty }
        return [1, 4].contains(count) ? Self.timeout : nil
      }
      #expect(pieces.withLock { $0 } == [0, 0, 1, 2, 2, 3] + (losesPiece ? [0, 1, 2, 3] : []))
      #expect(try await site.textCount() == 9)
    }
  }

  @Test("A restore that fails each time after the upload is given up")
  func endlessFailure() async throws {
    try await Site.run { site in
      let fillCount = Guarded(0)
      let error = await #expect(throws: ClusterError.self) {
        try await site.replace { step in
          guard case .fill = step else { return nil }
          await site.cluster.clock.sleep(for: .seconds(6))
          let count: Int = fillCount.withLock { count in
            count += 1
            return count
          }
          return count.isMultiple(of: 2) ? Self.timeout : .filling
        }
      }
      #expect(error?.message.contains("is not replaced: timeout") == true)
      let textCount: Int = try await site.textCount()
      #expect(textCount == 10)
    }
  }

  @Test(
    "A replacement is rejected unless each server has room, and the first twice as much",
    arguments: [true, false])
  func room(isFirst: Bool) async throws {
    try await Site.run { site in
      let servers: [NodeID] = try await site.cluster[1].registry.read {
        $0.groups["a"]?.servers ?? []
      }
      let id: NodeID = servers[isFirst ? 0 : 1]
      let size = Int(try await BackupInfo.verify(site.file).byteCount)
      let needed: Int = isFirst ? 2 * size : size
      let disk: SimulatedFileSystem = try site.cluster.disk(Int(id.rawValue))
      disk.capacity = 1 << 30
      try await site.cluster.advance(by: .seconds(5))
      let room: Int = try #require(try site.cluster[id].disk.room).forGrowth
      disk.capacity = 1 << 30 - room + needed - 100_000
      try await site.cluster.advance(by: .seconds(5))
      let error = await #expect(throws: ClusterError.self) { try await site.replace() }
      #expect(
        error?.message.contains("server \(id) needs room for \(needed) bytes, and has") == true,
        "\(error as Any)")
      #expect(try await site.textCount() == 10)
      disk.capacity = 1 << 30 - room + needed + 100_000
      try await site.cluster.advance(by: .seconds(5))
      try await site.replace()
      #expect(try await site.textCount() == 9)
      disk.capacity = nil
    }
  }
}
