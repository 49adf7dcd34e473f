import RaftConcurrency
import RaftFiles
import RaftService
import TestPace
import TestServers
import Testing

@Suite("Taking backups", .realTime, .timeLimit(.minutes(5)))
struct BackupTests {
  private static let limit = LoopbackSite.limit

  private struct Declining: SynchronousStateMachine {
    struct NotNow: Error {}

    func apply(_ command: [UInt8], in context: ApplyContext) {}
    func freeze() throws -> any FrozenState { throw NotNow() }
    func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) {}
  }

  @Test("A download has the state, reports progress, and replaces a file only when it is intact")
  func download() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(RecordingMachine(), in: "old", of: 1)[0]
      try await server.write([UInt8](repeating: 7, count: 700_000), within: Self.limit)
      let steps = Guarded<[BackupProgress]>([])
      let info = try await Backup.download(to: site.file) { step in
        steps.withLock { $0.append(step) }
      } call: { body in
        // Each response is lost once.
        if case .read = try body.decoded(as: Backup.Request.self) {
          _ = try await server.respondToBackup(body)
        }
        let response = try await server.respondToBackup(body)
        #expect(body.count < 100 && response.count < 263_000)
        return response
      }
      let progress = steps.withLock { $0 }
      #expect(progress.count == 5 && progress.last?.fraction == 1)
      #expect(progress.allSatisfy { $0.totalByteCount == info.byteCount })
      #expect(try await server.backUp(to: "\(site.directory)/direct").checksum == info.checksum)

      try await server.write([1], within: Self.limit)
      for isLost in [true, false] {
        await #expect(throws: (any Error).self) {
          try await Backup.download(to: site.file) { body in
            var response = try await server.respondToBackup(body)
            guard response.count > 200_000 else { return response }
            if isLost { throw CancellationError() }
            response[100_000] ^= 1
            return response
          }
        }
        #expect(try await BackupInfo.verify(site.file) == info)
        #expect(try site.backups() == ["state.backup"])
      }
      #expect(try await server.backUp(to: site.file).lastLogID > info.lastLogID)
    }
  }

  @Test("Only four transfers are open at once, and finished ones do not count")
  func bounded() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(RecordingMachine(), in: "old", of: 1)[0]
      for _ in 0..<5 { try await Backup.download(to: site.file, call: server.respondToBackup) }
      for _ in 0..<4 {
        _ = try await server.respondToBackup([UInt8](encoding: Backup.Request.begin(isLocal: true)))
      }
      await expectError(.overloaded) {
        try await Backup.download(to: site.file, call: server.respondToBackup)
      }
      await #expect(throws: (any Error).self) { try await server.respondToBackup([0xFF, 1]) }
    }
  }

  @Test("Without a quorum only a local backup succeeds")
  func local() async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Journal(), in: "old")
      try await servers[2].write(5, within: Self.limit)
      for server in servers.prefix(2) { await server.shutdown() }
      let error = await #expect(throws: ClusterError.self) {
        try await servers[2].backUp(to: site.file)
      }
      #expect(try error?.kind == .unavailable && site.backups().isEmpty)
      #expect(try await servers[2].backUp(to: site.file, consistency: .local).isLocal)
      await site.stopAll()
      let restored = try await site.cluster(Journal(), in: "new", of: 1) { $0.restore = site.file }
      #expect(try await restored[0].read(within: Self.limit) { $0.numbers } == [5])
    }
  }

  @Test("A declined snapshot, a witness and an unusable path are named")
  func errors() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Declining(), in: "old", of: 1)[0]
      let declined = await #expect(throws: ClusterError.self) {
        try await server.backUp(to: site.file)
      }
      #expect(declined?.kind == .unsupported && declined?.message.contains("NotNow") == true)
      for path in ["", site.directory, "\(site.directory)/missing/file"] {
        await #expect(throws: StorageError.self) { try await server.backUp(to: path) }
      }
      let witness = try await site.start(RecordingMachine(), in: "witness", at: 1, of: 0) {
        $0.configuration.role = .witness
      }
      let error = await #expect(throws: ClusterError.self) {
        try await witness.server.backUp(to: site.file, consistency: .local)
      }
      #expect(try error?.message.contains("witness") == true && site.backups().isEmpty)
    }
  }
}
