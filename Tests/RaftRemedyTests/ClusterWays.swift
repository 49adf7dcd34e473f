import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftService

/// Ways out of problems with the majority, the zones and the clocks.
enum ClusterWays {
  /// The clock of a test, with a time of day that can be set.
  private struct WrongClock: ExecutingClock {
    let base: any ExecutingClock
    let error: Guarded<Duration>

    var executor: any TaskExecutor { self.base.executor }

    func now() -> Instant { self.base.now() }
    func timestamp() -> Timestamp { self.base.timestamp() + self.error.withLock { $0 } }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }

    func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
      await self.base.attend(call)
    }
  }

  static let notReady: [WayOut] = [
    WayOut("a majority is down", following: "Start the servers that are down") { drill in
      try await RegisterServers.withOne { cluster in
        for id: NodeID in [2, 3] { try await cluster.crash(id) }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        for number in 2...3 { try await cluster.start(number) }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("a majority is lost", following: "raftctl recover") { drill in
      try await RegisterServers.withOne { cluster in
        for number in 2...3 { try await cluster.stop(number, losingDisk: true) }
        for number in 2...3 { try await cluster.start(number) }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        try await cluster.stop(1)
        try await cluster.recoverFirst()
        try await cluster.start(1)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("it shuts down", following: "Start it again when it has stopped") { drill in
      try await RegisterServers.withOne {
        $1.shutdownDelay = .seconds(5)
      } body: { cluster in
        let server: RaftServer<Register> = try cluster[3]
        let shutdown = cluster.task { await server.shutdown() }
        try await drill.expectProblem(at: server, in: cluster)
        try await cluster.wait(for: shutdown)
        try await cluster.stopAndStart(3)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("it catches up", following: "it may only need time") { drill in
      let isBusy = Guarded(false)
      let clock = Guarded<(any NodeClock)?>(nil)
      try await TestCluster.run(Worker()) { cluster in
        clock.withLock { $0 = cluster.clock }
        try await cluster[1].write(1)
        try await cluster.stop(3, losingDisk: true)
        let worker = Worker(work: { _ in
          while isBusy.withLock({ $0 }) { await clock.withLock { $0 }?.sleep(for: .seconds(1)) }
        })
        isBusy.withLock { $0 = true }
        cluster.letTimePassDuringWork(true)
        try await cluster.upgrade(3, to: worker)
        try await drill.expectProblem(at: cluster[3], in: cluster)
        isBusy.withLock { $0 = false }
        await cluster.clock.sleep(for: .seconds(2))
        cluster.letTimePassDuringWork(false)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
  ]

  static let placement: [WayOut] = [
    WayOut("the zones are wrong", following: "Correct the zones") { drill in
      try await RegisterServers.withOne { id, options in
        options.zone = id == 3 ? "west" : "east"
        options.preferredZone = "Eats"
      } body: { cluster in
        try await drill.expectProblem(at: cluster[1], in: cluster)
        let texts: [String] = try await cluster[1].printedProblems.map(\.description)
        try #require(texts.count == 2)
        #expect(texts[0].contains("'east' has most voters") && texts[1].contains("zone 'eats'"))
        #expect(try await cluster[2].printedProblems == [])
        for (number, zone) in zip(1...3, ["east", "north", "west"]) {
          try await cluster.stop(number)
          try await cluster.start(number) { options in
            options.zone = zone
            options.preferredZone = "east"
          }.waitUntilReady()
        }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("a group lacks replicas", following: "raftctl rebalance") { drill in
      try await RegisterHosts.withOne(on: [1]) { hosts in
        try await drill.expectProblem(at: hosts.leader, in: hosts)
        let result = try await hosts.operate(at: 2) {
          try await $0.rebalance(movesAtOnce: nil, movesPerSecond: nil)
        }
        #expect(result.isDone)
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
  ]

  static let clock: [WayOut] = [
    WayOut("one clock is wrong", following: "Synchronize the clocks") { drill in
      let error = Guarded(Duration.seconds(3600))
      try await RegisterServers.withOne { cluster in
        let base: any ExecutingClock = try #require(cluster.clock.executing)
        try await cluster.stop(3)
        try await cluster.start(3) { $0.clock = WrongClock(base: base, error: error) }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        error.withLock { $0 = .zero }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("all clocks were ahead", following: "wait: they gain 14 minutes a day") { drill in
      try await RegisterServers.withOne { cluster in
        cluster.setClocks(offBy: .seconds(14 * 60))
        try await cluster.advance(by: .seconds(5))
        try await cluster.add(2, at: 1)
        cluster.setClocks(offBy: .zero)
        try await cluster.advance(by: .seconds(23 * 3600))
        try await drill.expectProblem(at: cluster.leader, in: cluster)
        try await cluster.advance(by: .seconds(3600))
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
  ]
}

extension TestCluster {
  /// Lets the time go on while a machine waits in a command, which otherwise holds the clock.
  func letTimePassDuringWork(_ passes: Bool) {
    // No server has the number 0, so no disk hangs.
    self.hangDisk(of: passes ? 0 : nil, limit: .milliseconds(50))
  }
}
