import RaftConcurrency
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

/// Ways out of writes and effects that fail or are slow.
///
/// The status forgets such writes by itself, so each scenario repeats them after the remedy.
enum WriteWays {
  private struct ReceiverDown: Error {}

  /// A time that counts as slow for each stage of a write, but not as a stall.
  private static let delay: Duration = .milliseconds(600)

  static let failing: [WayOut] = [
    WayOut("a majority is down", following: "Mend the other problems first") { drill in
      try await RegisterServers.withOne { cluster in
        for number in 1...2 { try await cluster.stop(number) }
        await cluster.clock.sleep(for: .seconds(10))
        await expectError(.unavailable) { try await cluster.add(9, at: 3) }
        try await drill.expectProblem(at: cluster[3], in: cluster)
        #expect(try await cluster[3].printedProblems.contains { $0.kind == "not_ready" })
        for number in 1...2 { try await cluster.start(number) }
        try await cluster.add(2, at: 3)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("the load is too high", following: "send fewer") { drill in
      try await RegisterServers.withOne {
        $1.effectCountMax = 4
      } alongside: { server in
        try await server.performEffects(concurrency: 1) { _, _ in
          await server.node.clock.sleep(for: .seconds(1))
        }
      } body: { cluster in
        await expectError(.overloaded) {
          for number in 1...20 { try await cluster[1].write(Register.Send(number: number)) }
        }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        #expect(try await cluster.problems.count == 1)
        let advice: String = try await #require(drill.problem(at: cluster[1])).remedy
        let isLeader: Bool = try cluster[1].node.isLeader
        #expect(advice.contains(isLeader ? "goes to the operation 'send'" : "'raftctl top'"))
        for number in 1...8 {
          try await cluster.advance(by: .seconds(3))
          try await cluster[1].write(Register.Send(number: number))
        }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("a write needs the next build", following: "Finish the upgrade") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster.add(2, at: 1)
        let next = try await cluster.upgrade(1, to: NextRegister())
        await expectError(.unsupported) { try await next[1].write(NextRegister.Reverse()) }
        try await drill.expectProblem(at: next[1], in: next)
        for id: NodeID in [2, 3] { try await cluster.upgrade(id, to: NextRegister()) }
        try await next.advance(by: .seconds(5))
        try await next[1].write(NextRegister.Reverse())
        try await drill.expectRecovery(of: next, with: [2, 1])
      }
    },
  ]

  static let slowDisk: [WayOut] = [
    WayOut("another program uses it", following: "Find what else uses the disk") { drill in
      try await Self.slowDown([3], for: drill, reportedAt: 3)
    }
  ]

  static let slowCommits: [WayOut] = [
    WayOut("the followers' disks are slow", following: "Check the disks of the voters") { drill in
      try await Self.slowDown([2, 3], for: drill, reportedAt: 1)
    }
  ]

  /// Delays the syncs of some followers during eight writes, and then writes without that delay.
  private static func slowDown(_ followers: [Int], for drill: Drill, reportedAt server: Int)
    async throws
  {
    // Only the syncs of the writes are delayed, so no digests may come between them.
    try await RegisterServers.withOne {
      $1.configuration.digestInterval = 0
    } body: { cluster in
      try await cluster.advance(by: .seconds(45))
      for number in 2...9 {
        cluster.hangDisk(of: followers[0], limit: .milliseconds(50))
        for follower in followers { try cluster.disk(follower).setHanging(true) }
        let write = cluster.task { try await cluster.add(number, at: 1) }
        await cluster.clock.sleep(for: Self.delay)
        cluster.hangDisk(of: nil)
        try await cluster.wait(for: write)
      }
      try await drill.expectProblem(at: cluster[server], in: cluster)
      for number in 10...30 { try await cluster.add(number, at: 1) }
      #expect(try await drill.problem(at: cluster[server]) == nil)
      try await drill.expectRecovery(of: cluster, with: Array(1...30))
    }
  }

  static let slowMachine: [WayOut] = [
    WayOut("commands take long", following: "Make the commands shorter") { drill in
      let command = SlowCommand()
      let worker = Worker(work: { number in
        if number <= 5 { await command.run(for: Self.delay) }
      })
      try await TestCluster.run(worker, servers: 1) { cluster in
        try await cluster.advance(by: .seconds(45))
        for number in 1...5 {
          try await command.write(number, in: cluster) {
            await cluster.clock.sleep(for: Self.delay * 2)
          }
        }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        for number in 6...30 { try await cluster[1].write(number) }
        #expect(try await drill.problem(at: cluster[1]) == nil)
        try await drill.expectRecovery(of: cluster, with: Array(1...30))
      }
    }
  ]

  static let effectsFailing: [WayOut] = [
    WayOut("a receiver is down", following: "mend their receivers") { drill in
      try await Self.failEffect(for: drill, attempts: nil, expecting: [7]) { _, _ in }
    },
    WayOut("an effect is given up and retried", following: "raftctl effects retry") { drill in
      try await Self.failEffect(for: drill, attempts: 1, expecting: [7]) {
        try await $0.retryEffect($1, in: "a")
      }
    },
    WayOut("an effect is given up and removed", following: "raftctl effects remove") { drill in
      try await Self.failEffect(for: drill, attempts: 1, expecting: []) {
        try await $0.removeEffect($1, in: "a")
      }
    },
  ]

  static let effectsHeld: [WayOut] = [
    WayOut("effects are paused", following: "raftctl effects resume") { drill in
      let received = Guarded<[Int]>([])
      try await RegisterHosts.withOne(
        prepare: { host in
          host.runOnEachReplica { _, replica in
            try await replica.performEffects { number, _ in received.withLock { $0.append(number) }
            }
          }
        },
        body: { hosts in
          _ = try await hosts.operate(at: 2) {
            try await $0.setEffects(paused: true, queue: nil, in: "a")
          }
          try await hosts[1].group("a").write(Register.Send(number: 7, attempts: nil))
          #expect(try await drill.expectProblem(at: hosts[2], in: hosts).contains("group 'a'"))
          #expect(received.withLock { $0 }.isEmpty)
          _ = try await hosts.operate(at: 2) {
            try await $0.setEffects(paused: false, queue: nil, in: "a")
          }
          try await drill.expectRecovery(of: hosts, with: [1])
          #expect(received.withLock { $0 } == [7])
        })
    }
  ]

  /// Lets an effect of a group fail, mends its receiver, and passes the ID that `raftctl effects` lists.
  private static func failEffect(
    for drill: Drill, attempts: Int?, expecting expected: [Int],
    then request: @escaping @Sendable (OperatorClient, String) async throws -> Void
  ) async throws {
    let received = Guarded<[Int]?>(nil)
    try await RegisterHosts.withOne(
      prepare: { host in
        host.runOnEachReplica { _, replica in
          try await replica.performEffects { number, _ in
            guard received.withLock({ $0?.append(number) }) != nil else { throw ReceiverDown() }
          }
        }
      },
      body: { hosts in
        try await hosts[1].group("a").write(Register.Send(number: 7, attempts: attempts))
        #expect(try await drill.expectProblem(at: hosts[2], in: hosts).contains("group 'a'"))
        let list: EffectList = try await hosts.operate(at: 2) {
          try await $0.effects(in: "a", limit: 1)
        }
        let effect: EffectList.Effect = try #require(list.effects.first)
        #expect(effect.lastFailure?.contains("ReceiverDown") == true)
        received.withLock { $0 = [] }
        try await hosts.operate(at: 2) { try await request($0, effect.id) }
        try await drill.expectRecovery(of: hosts, with: [1])
        #expect(received.withLock { $0 } == expected)
      })
  }
}
