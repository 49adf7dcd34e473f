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
    try await PeerGroup.with { group in
      let files = SystemFileSystem()
      try await group[2].write(1, within: PeerGroup.limit)
      for index in 0..<3 { try await group.stop(index) }
      func swap(from old: String, to new: String) throws {
        for index in 0..<3 {
          let path = "\(group.directory)/\(index)"
          try files.rename(path, to: path + old)
          try? files.rename(path + new, to: path)
        }
      }
      try swap(from: "-own", to: "-none")
      for index in 0..<3 { try await group.start(index) }
      for index in 0..<3 { try await group[index].waitUntilReady(within: PeerGroup.limit) }
      try await group.stop(2)

      let data = "\(group.directory)/corrupt"
      try files.rename("\(group.directory)/2-own", to: data)
      try files.replaceFile(at: data + "/IDENTITY", with: [1, 2, 3])
      let rebuilder = Rebuilder(directory: data, logger: NodeLogger { _ in })
      var options = ServerOptions(address: group.addresses[2])
      options.peers = Array(group.addresses.prefix(3))
      if isPrepared { rebuilder.prepare(&options) }
      let run = Task {
        try await rebuilder.run {
          try await FileStore.open(directory: data, node: 3)
        } serve: {
          await $0.close()
        }
      }
      defer { run.cancel() }
      try await PeerGroup.until { rebuilder.obstacle?.contains("another cluster") == true }
      #expect(!rebuilder.isRebuilding)
      await #expect(throws: StorageError.self) {
        try await Salvage.prepare(directory: data, node: 3)
      }

      for index in 0..<2 { try await group.stop(index) }
      try swap(from: "-strange", to: "-own")
      try await group.start(0)
      try await PeerGroup.until { rebuilder.obstacle?.contains("has no leader") == true }
      try await group.start(1)
      try await PeerGroup.until { rebuilder.isRebuilding }
      try await run.value
      #expect(rebuilder.obstacle == nil)
    }
  }

  @Test("Two removals at once do not cost the majority")
  func concurrentRemovals() async throws {
    try await PeerGroup.with { group in
      try await group.start(3).waitUntilReady(within: PeerGroup.limit)
      try await group.stop(3)
      let leader = try group[0]
      try await leader.transferLeadership(to: 1, within: PeerGroup.limit)
      try await leader.write(1, within: PeerGroup.limit)
      async let second = try? leader.release(2, within: PeerGroup.limit)
      async let third = try? leader.release(3, within: PeerGroup.limit)
      #expect(await [second, third].count { $0 != nil } == 1)
      try await leader.write(2, within: PeerGroup.limit)
    }
  }
}
