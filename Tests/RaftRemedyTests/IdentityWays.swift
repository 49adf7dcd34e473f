import RaftFiles
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

/// Ways out for a server whose data is not that of a current member.
enum IdentityWays {
  static let rival: [WayOut] = [
    WayOut("the first cluster stays", following: "Stop the servers of the other one") { drill in
      try await Self.leaveRival(of: drill, givingUp: [1], keeping: [1])
    },
    WayOut("the second cluster stays", following: "Stop the servers of the other one") { drill in
      try await Self.leaveRival(of: drill, givingUp: [2, 3], keeping: [7])
    },
    WayOut("a server with peers was left behind", following: "move their directories") { drill in
      try await Self.leaveBehindServer(of: drill, hasPeers: true)
    },
    WayOut("a server without peers was left behind", following: "move their directories") { drill in
      try await Self.leaveBehindServer(of: drill, hasPeers: false)
    },
    WayOut("hosts were left behind", following: "only the subdirectory 'directory'") { drill in
      try await Self.leaveBehindHosts(of: drill)
    },
  ]

  /// Lets the founder of a cluster lose its disk, and found a second one.
  private static func leaveRival(of drill: Drill, givingUp losers: [Int], keeping numbers: [Int])
    async throws
  {
    try await TestCluster.stage(Register()) { cluster in
      let alone: @Sendable (inout ServerOptions) -> Void = { $0.peers = [cluster.address(1)] }
      try await cluster.start(1, alone).write(Register.Add(number: 1))
      for number in 2...3 { try await cluster.start(number).waitUntilReady() }
      for number in [3, 2, 1] { try await cluster.stop(number, losingDisk: number == 1) }
      try await cluster.start(1, alone).write(Register.Add(number: 7))
      for number in 2...3 { try await cluster.start(number) }
      try await drill.expectProblem(at: cluster[1], in: cluster)
      for number in losers { try await cluster.stop(number, losingDisk: true) }
      for number in losers {
        try await cluster.start(number) { if number == 1 { alone(&$0) } }
      }
      try await drill.expectRecovery(of: cluster, with: numbers)
    }
  }

  static let copy: [WayOut] = [
    WayOut("it has moved", following: "Start the server at its own address") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster.stop(3)
        try cluster.install(cluster.disk(3), at: 4)
        try await drill.expectProblem(at: cluster.start(4), in: cluster)
        try await cluster.stop(4)
        try cluster.install(cluster.disk(4), at: 3)
        cluster.forget(4)
        try await cluster.start(3)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("it is a clone", following: "empty its directory") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster.stop(3)
        try cluster.install(cluster.disk(3), at: 4)
        try await cluster.start(3)
        try await drill.expectProblem(at: cluster.start(4), in: cluster)
        try await cluster.stopAndStart(4, emptied: true)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
  ]

  /// A server that has worked since its start is not taken for a rival when it loses its leader.
  static let leftBehind: [WayOut] = [
    WayOut("a server", following: "move its directory aside") { drill in
      try await RegisterServers.withOne { cluster in
        for number in [3, 1] { try await cluster.stop(number) }
        cluster.forget(3)
        try await cluster.recoverFirst()
        try await cluster.start(1).write(Register.Add(number: 2))
        try await drill.expectProblem(at: cluster[2], in: cluster)
        try await cluster.stopAndStart(2, emptied: true)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("a host", following: "on a host only the subdirectory 'directory'") { drill in
      try await RegisterHosts.withOne { hosts in
        for number in [3, 1] { try await hosts.stop(number) }
        try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
        try await hosts.start(1)
        try await drill.expectProblem(at: hosts[2], in: hosts)
        try await hosts.stop(2)
        for number in 2...3 { try await Self.startWithoutRegistry(number, of: hosts) }
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
  ]

  private static func startWithoutRegistry(_ number: Int, of hosts: RegisterHosts) async throws {
    let former: String = try hosts.directory(number) + "/directory"
    try hosts.disk(number).renameDirectory(former, to: former + ".old")
    try await hosts.start(number)
  }

  /// Recovers the cluster from the first server, and lets the second return with its old data.
  private static func leaveBehindServer(of drill: Drill, hasPeers: Bool) async throws {
    try await RegisterServers.withOne { cluster in
      try await cluster.stopAll()
      cluster.forget(3)
      try await cluster.recoverFirst()
      try await cluster.start(1).write(Register.Add(number: 2))
      let server = try await cluster.start(2) { if !hasPeers { $0.peers = [] } }
      try await cluster.wait { await server.readiness.description.contains("left behind") }
      #expect(await server.readiness.httpStatus == 503)
      try await drill.expectProblem(at: server, in: cluster)
      try await cluster.stopAndStart(2, emptied: true)
      try await drill.expectRecovery(of: cluster, with: [1, 2])
    }
  }

  /// Recovers the registry from the first host, and lets the others return with their old one.
  private static func leaveBehindHosts(of drill: Drill) async throws {
    try await RegisterHosts.withOne { hosts in
      try await hosts.stopAll()
      try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
      for number in 1...3 { try await hosts.start(number) }
      for number in 2...3 {
        try await drill.expectProblem(at: hosts[number], in: hosts)
        // The group waits too, although it has its majority.
        try await hosts.wait {
          try await hosts[number].group("a").node.problems.map(\.kind) == [.rivalCluster]
        }
        #expect(try await hosts[number].readiness.description.contains("left behind"))
      }
      for number in 2...3 {
        try await hosts.stop(number)
        try await Self.startWithoutRegistry(number, of: hosts)
      }
      try await drill.expectRecovery(of: hosts, with: [1])
    }
  }

  static let removed: [WayOut] = [
    WayOut("with peers", following: "Empty its directory and restart it") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster[1].removeMember(3)
        try await cluster.add(2, at: 1)
        try await drill.expectProblem(at: cluster[3], in: cluster)
        try await cluster.stopAndStart(3, emptied: true)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("without peers", following: "also add it to the cluster again") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster[1].removeMember(3)
        try await cluster.stop(3)
        try await drill.expectProblem(at: cluster.start(3) { $0.peers = [] }, in: cluster)
        try await cluster.stop(3, losingDisk: true)
        let member: Member = try await cluster.start(3, as: 3) { $0.peers = [] }.member
        try await cluster.wait(for: cluster.task { try await cluster[1].node.addVoter(member) })
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
  ]

  static let rolledBack: [WayOut] = [
    WayOut("its majority is down", following: "Start the other servers") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster.stop(3)
        let copy: SimulatedFileSystem = try cluster.disk(3).copy()
        try await cluster.start(3)
        try await cluster.stop(2)
        try await cluster.add(2, at: 3)
        try await cluster.stop(3)
        cluster.install(copy, at: 3)
        try await drill.expectProblem(at: cluster.start(3), in: cluster)
        try await cluster.start(2)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    }
  ]
}
