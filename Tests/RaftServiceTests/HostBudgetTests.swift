import RaftCommandLine
import RaftConcurrency
import RaftServing
import RaftTCPTransport
import TestNetwork
import TestPace
import Testing

@testable import RaftService

@Suite("One group does not starve the others of its host", .realTime, .timeLimit(.minutes(5)))
struct HostBudgetTests {
  private static let limit = LoopbackSite.limit

  /// Calls the body with the first of some hosts, which have 1 MiB for their groups.
  private static func withHost<Machine: StateMachine>(
    of count: Int = 1, _ machine: @escaping @Sendable (HostedReplica) -> Machine,
    body: @escaping @Sendable (RaftHost<Machine>) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftHost<Machine>>.run(addresses: count) { cluster in
      let hosts = try await cluster.startHosts(machine) {
        ($0.configuration.writeBytesMax, $0.memoryBytesMax) = (1 << 16, 1 << 20)
        $0.configuration.entriesKept = 0
      }
      try await body(hosts[0])
    }
  }

  @Test("A group whose machine hangs takes only a part of the memory, and the others go on")
  func memory() async throws {
    struct Sink: StateMachine, Codable {
      static let gate = Promise<Void>()
      var isStuck = false

      func apply(_ text: String, in context: ApplyContext) async {
        if self.isStuck { await Self.gate.wait() }
      }
    }
    try await Self.withHost {
      Sink(isStuck: $0.group == "stuck")
    } body: { host in
      for name in ["stuck", "well"] { try await host.createGroup(name, within: Self.limit) }
      let (stuck, text) = (
        try await host.group("stuck", within: .generous), String(repeating: "x", count: 30_000)
      )
      try await withThrowingTaskGroup(of: ClusterError.Kind?.self) { group in
        defer { Sink.gate.fulfill(()) }
        for _ in 0..<100 {
          group.addTask {
            do throws(ClusterError) {
              try await stuck.write(text, within: Self.limit)
              return nil
            } catch { return error.kind }
          }
        }
        for _ in 0..<80 { #expect(try await group.next() == .overloaded) }
        try await LoopbackSite.until {
          await host.status.groups.first?.problem?.contains("hangs") == true
        }
        for _ in 0..<50 {
          try await host.group("well", within: .generous).write(text, within: Self.limit)
        }
      }
    }
  }

  @Test("Four snapshots are built at a time, while their groups take writes")
  func snapshots() async throws {
    struct Slow: StateMachine, Codable, FrozenState {
      static let gate = Promise<Void>()
      static let counts = Guarded((frozen: 0, writing: 0))

      func apply(_ number: Int, in context: ApplyContext) {}

      mutating func freeze() async throws -> any FrozenState {
        Self.counts.withLock { $0.frozen += 1 }
        return self
      }

      func write(to sink: SnapshotSink) async throws {
        Self.counts.withLock { $0.writing += 1 }
        await Self.gate.wait()
        try await sink.write([1])
      }
    }
    try await Self.withHost { _ in
      Slow()
    } body: { host in
      defer { Slow.gate.fulfill(()) }
      var groups: [RaftServer<Slow>] = []
      for number in 0..<7 {
        try await host.createGroup("g\(number)", within: Self.limit)
        groups.append(try await host.group("g\(number)", within: Self.limit))
        try await groups[number].write(1, within: Self.limit)
        try await LoopbackSite.until { groups[number].node.metrics.applied != nil }
        groups[number].node.triggers.buildSnapshot()
      }
      try await LoopbackSite.until { Slow.counts.withLock { $0.frozen == 7 && $0.writing >= 4 } }
      for group in groups { try await group.write(2, within: Self.limit) }
      #expect(Slow.counts.withLock { $0.writing } == 4)
      Slow.gate.fulfill(())
      try await LoopbackSite.until { groups.allSatisfy { $0.node.metrics.snapshot != nil } }
    }
  }

  @Test("Four snapshots are sent at a time")
  func transfers() async throws {
    struct Slow: StateMachine, Codable {
      static let gate = Promise<Void>()
      static let restoring = Guarded(0)

      func apply(_ number: Int, in context: ApplyContext) {}

      func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async {
        Self.restoring.withLock { $0 += 1 }
        await Self.gate.wait()
      }
    }
    try await Self.withHost(of: 2) { _ in
      Slow()
    } body: { host in
      try await LoopbackSite.until { host.servers.count == 2 }
      var groups: [RaftServer<Slow>] = []
      for number in 0..<7 {
        try await host.createGroup("g\(number)", on: [host.member.id], within: Self.limit)
        groups.append(try await host.group("g\(number)", within: Self.limit))
        try await groups[number].write(1, within: Self.limit)
        try await LoopbackSite.until {
          groups[number].node.triggers.buildSnapshot()
          return groups[number].node.metrics.purged != nil
        }
      }
      try await withThrowingDiscardingTaskGroup { moves in
        defer { Slow.gate.fulfill(()) }
        for number in 0..<7 {
          moves.addTask {
            try await host.moveGroup("g\(number)", to: host.servers.map(\.id), within: Self.limit)
          }
        }
        try await LoopbackSite.until {
          groups.allSatisfy { $0.node.metrics.replication.first?.phase == .sendingSnapshot }
            && Slow.restoring.withLock { $0 >= 4 }
        }
        for group in groups { try await group.write(2, within: Self.limit) }
        #expect(Slow.restoring.withLock { $0 } == 4)
      }
    }
  }

  @Test("A group gets half of the bytes in flight to a peer, and has them again afterwards")
  func bandwidth() async throws {
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 2) { site in
      let hosts = try await site.startHosts { _ in Entries() }
      let (host, peer) = (hosts[0], hosts[1].member)
      let entries = [Sample.slice(from: 1, [String(repeating: "x", count: 1 << 20)])]
      let (responses, rejected) = (Guarded(0), Guarded<[UInt64]>([]))
      for round in 1...2 {
        // In one job of the loop, so that no response arrives in between.
        host.nodes.run(after: 0) {
          for group in Array(repeating: 77, count: 20) + [78] as [UInt64] {
            let contact = Contact(group: group, cluster: nil, sender: 1, receiver: 2)
            let connection = host.network.view(of: group).connection(to: peer)
            (connection as? any AppendStreaming)?.stream(
              Sample.append(entries, contact: contact),
              reply: AppendReply { result in
                if "\(result)".contains("bandwidth") { rejected.withLock { $0.append(group) } }
                responses.withLock { $0 += 1 }
              })
          }
        }
        try await LoopbackSite.until { responses.withLock { $0 } == 21 * round }
        #expect(rejected.withLock { exchange(&$0, with: []) } == [77, 77, 77, 77])
      }
    }
  }
}
