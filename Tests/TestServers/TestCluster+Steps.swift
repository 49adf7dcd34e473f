import RaftFileStore
import RaftStoreTesting
package import RaftTesting
import TestPace
package import Testing

extension TestCluster {
  /// The numbers of the running servers, in order.
  package var numbers: [Int] { self.running.map { Int($0.rawValue) } }

  package func addresses(_ numbers: some Sequence<Int>) -> [String] { numbers.map(self.address) }

  package func count(ofMessage message: String) -> Int {
    self.logRecords.count { $0.message == message }
  }

  /// Waits until all running servers are ready.
  package func waitUntilReady() async throws where Server: RunnableServer {
    for id in self.running { try await self[id].waitUntilReady(within: .seconds(30)) }
  }

  /// Lets time pass while a replica cannot catch up; only at full depth does it first wait a minute for that.
  package func advanceWhileLagging(by duration: Duration) async throws {
    guard TestDepth.isFull else { return await self.clock.sleep(for: duration) }
    try await self.advance(by: duration)
  }

  package func stopAll() async throws {
    for id in self.running { try await self.stop(id) }
  }

  /// Ends a test whose cluster is not meant to recover; no server may have failed.
  package func abandon() async throws {
    self.isCheckedAtEnd = false
    try await self.stopAll()
  }

  /// The directory of a host on its disk.
  package func directory(_ number: Int) throws -> String { "\(try self.directory)/\(number)" }

  /// Makes the first server, which is stopped, the only member; a host's log is in its `directory`.
  package func recoverFirst(in directory: String = "/data") async throws {
    let store = try await FileStore.open(directory: directory, node: 1, fileSystem: self.disk(1))
    let recovery = try await UnsafeRecovery.examine(
      1, logStore: store.log, snapshotStore: store.snapshots)
    try await recovery.perform(
      acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: "Ann")
    await store.close()
  }
}

/// Expects that the body throws a `ClusterError` of this kind.
package func expectError(
  _ kind: ClusterError.Kind, sourceLocation: SourceLocation = #_sourceLocation,
  _ body: () async throws -> Void
) async {
  let error = await #expect(throws: ClusterError.self, sourceLocation: sourceLocation) {
    try await body()
  }
  #expect(error?.kind == kind, sourceLocation: sourceLocation)
}
