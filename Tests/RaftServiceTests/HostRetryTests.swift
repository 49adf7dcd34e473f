import RaftCluster
import RaftConcurrency
import RaftFiles
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite("Hosts retry what has failed", .realTime, .timeLimit(.minutes(5)))
struct HostRetryTests {
  private static let limit = LoopbackSite.limit

  @Test("Replicas that a shortage stopped on all servers come back with their data")
  func stopped() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      for (round, kind) in [StorageError.Kind.io, .full].enumerated() {
        try await hosts.write(round, to: "a", at: 1)
        try await hosts.untilWellAndQuiescent()
        var former: [RaftServer<Entries>] = []
        for id in 1...3 { former.append(try await hosts[id].group("a")) }
        for server in former { server.node.core.post(.stop(.storage(StorageError(kind, "short")))) }
        for id in 1...3 {
          try await hosts.wait {
            (try? await hosts[id].group("a")) ?? former[id - 1] !== former[id - 1]
          }
          #expect(try await hosts.read("a", at: id) == Array(0...round))
        }
      }
      try await hosts.wait { try hosts[1].replicas.records.values.allSatisfy { $0.retry == nil } }
      try await hosts.wait { hosts.count(ofMessage: "replica works again") >= 3 }
    }
  }

  @Test("A follower that is restarted in a silent group gets what it has missed")
  func follower() async throws {
    try await Hosts.with {
      $0.balancesLeaders = false
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts[1].group("a").transferLeadership(to: 1)
      try await hosts.untilWellAndQuiescent()
      try await hosts[2].group("a").node.core.post(.stop(.stateMachine("no descriptor")))
      try await hosts.write(7, to: "a", at: 1)
      try await hosts.wait { (try? await hosts[2].group("a").node.read(.local, \.numbers)) == [7] }
    }
  }

  @Test("A founder whose machine cannot be made at first starts its group, and is logged once")
  func notCreated() async throws {
    let (attempts, errors) = (Guarded(0), Guarded(0))
    try await withSingleHost { _ in
      let attempt = attempts.withLock { exchange(&$0, with: $0 + 1) }
      if attempt < 3 { throw CancellationError() }
      return Entries()
    } configure: {
      $0.server.logger = NodeLogger { if $0.level == .error { errors.withLock { $0 += 1 } } }
    } body: { host in
      try await host.createGroup("a", within: Self.limit)
      try await LoopbackSite.until { (try? await host.group("a")) != nil }
      #expect(try await host.group("a", within: .generous).write(1, within: Self.limit) == 1)
      #expect(attempts.withLock { $0 } == 4 && errors.withLock { $0 } == 1)
    }
  }

  @Test("A replica that fails for good leaves the host alive, and can be removed")
  func forGood() async throws {
    try await Hosts.with(1) { hosts in
      try await hosts[1].createGroup("broken at 1")
      try await hosts.wait {
        try hosts[1].replicas.records.values.contains { $0.retry?.count ?? 0 >= 3 }
      }
      try await hosts[1].createGroup("a")
      try await hosts.write(1, to: "a", at: 1)
      #expect(try hosts[1].liveness.passes && hosts.count(ofMessage: "replica stopped") == 1)
      try await hosts[1].removeGroup("broken at 1")
      #expect(try hosts[1].replicas.records.values.map { $0.retry == nil } == [true])
    }
  }

  @Test("Files that cannot be removed with their replica are removed later")
  func leftovers() async throws {
    let (files, directory) = (SystemFileSystem(), Promise<String>())
    try await withSingleHost { replica in
      // A file in the place of the replica's directory cannot be listed.
      directory.fulfill(FilePath.parent(of: replica.directory))
      try files.replaceFile(at: FilePath.parent(of: replica.directory), with: [])
      return Entries()
    } body: { host in
      try await host.createGroup("a", within: Self.limit)
      let path = await directory.wait()
      try await host.removeGroup("a", within: Self.limit)
      try files.remove(path)
      try files.createDirectory(path)
      try await LoopbackSite.until { try files.status(of: path) == nil }
    }
  }

  @Test("Pauses grow to a limit, a longer one for a machine that threw; corruption is not retried")
  func pauses() {
    let now = Instant(nanoseconds: 0)
    func pauses(_ failure: NodeFailure, hasRun: Bool = true, awaitsPeers: Bool = false)
      -> [Duration]
    {
      var retry: ReplicaRetry?
      return (0..<100).compactMap { _ in
        retry = ReplicaRetry(
          after: failure, hasRun: hasRun, repairs: true, awaitsPeers: awaitsPeers, previous: retry,
          at: now)
        return retry.map { $0.due - now }
      }
    }
    for short in [pauses(.storage(.init(.io, ""))), pauses(.stateMachine(""), hasRun: false)] {
      #expect(short[0] < .seconds(1) && (.seconds(11)...Duration.seconds(15)).contains(short[99]))
    }
    for long in [pauses(.stateMachine("")), pauses(.storage(.init(.application, "")))] {
      #expect(long[0] > .seconds(7) && (.seconds(450)...Duration.seconds(600)).contains(long[99]))
    }
    for kind in [StorageError.Kind.corrupted, .foreign] {
      #expect(pauses(.storage(StorageError(kind, ""))).isEmpty)
    }
    let page = NodeFailure.storage(.corruption("state.sqlite", "a page"))
    #expect(pauses(page, awaitsPeers: true).count == 100 && pauses(page).count < 100)
    #expect(pauses(.shutdown).isEmpty)
  }
}
