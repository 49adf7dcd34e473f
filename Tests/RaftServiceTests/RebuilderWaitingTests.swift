import RaftConcurrency
import RaftFileStore
import RaftFiles
import TestPace
import Testing

@testable import RaftService

@Suite("Corrupt data stays until a majority is confirmed", .realTime, .timeLimit(.minutes(5)))
struct RebuilderWaitingTests {
  @Test("Strangers at the addresses confirm nothing", arguments: [true, false])
  func strangers(isPrepared: Bool) async throws {
    try await LoopbackSite.with { site in
      let files = SystemFileSystem()
      try await site.cluster(Entries(), in: "own")[2].write(1, within: LoopbackSite.limit)
      await site.stopAll()
      _ = try await site.cluster(Entries(), in: "strange")
      try await site.stop(2)

      let data = site.directory("own", at: 2)
      try files.replaceFile(at: data + "/IDENTITY", with: [1, 2, 3])
      let rebuilder = Rebuilder(directory: data, logger: NodeLogger { _ in })
      var options = ServerOptions(address: site.addresses[2])
      options.peers = site.addresses
      if isPrepared { rebuilder.prepare(&options) }
      let run = Task {
        try await rebuilder.run {
          try await FileStore.open(directory: data, node: 3)
        } serve: {
          await $0.close()
        }
      }
      defer { run.cancel() }
      try await LoopbackSite.until { rebuilder.obstacle?.contains("another cluster") == true }
      #expect(!rebuilder.isRebuilding)
      await #expect(throws: StorageError.self) {
        try await Salvage.prepare(directory: data, node: 3)
      }

      await site.stopAll()
      _ = try await site.start(Entries(), in: "own", of: 3)
      try await LoopbackSite.until { rebuilder.obstacle?.contains("has no leader") == true }
      _ = try await site.start(Entries(), in: "own", at: 1, of: 3)
      try await LoopbackSite.until { rebuilder.isRebuilding }
      try await run.value
      #expect(rebuilder.obstacle == nil)
    }
  }

  @Test("Two removals at once do not cost the majority")
  func concurrentRemovals() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.start(4).waitUntilReady()
      try await cluster.stop(4)
      let leader = try cluster[1]
      try await leader.transferLeadership(to: 1)
      try await leader.write(1)
      async let second = try? leader.release(2, within: .seconds(30))
      async let third = try? leader.release(3, within: .seconds(30))
      #expect(await [second, third].count { $0 != nil } == 1)
      try await leader.write(2)
    }
  }
}
