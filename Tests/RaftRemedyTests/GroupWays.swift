import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import RaftService

/// Ways out of the problems that a host sums up for its groups.
enum GroupWays {
  private struct MissingSetting: Error {}

  /// The problem of the group "a", as `raftctl groups` lists it at the first host.
  private static func listedProblem(in hosts: RegisterHosts) async throws -> String {
    try await hosts.operate(at: 1) { try await $0.groups(limit: 1) }?.groups.first?.problem ?? ""
  }

  static let unavailable: [WayOut] = [
    WayOut("its servers are down", following: "Start the servers that are down") { drill in
      try await RegisterHosts.withOne { hosts in
        for id: NodeID in [2, 3] { try await hosts.crash(id) }
        #expect(try await drill.expectProblem(at: hosts[1], in: hosts).contains("group 'a'"))
        for number in 2...3 { try await hosts.start(number) }
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
    WayOut("its majority is lost", following: "raftctl recover") { drill in
      try await RegisterHosts.withOne(count: 5) { hosts in
        for number in 2...3 { try await hosts.stop(number, losingDisk: true) }
        for number in 2...3 { try await hosts.start(number) }
        try await hosts.wait {
          try await Self.listedProblem(in: hosts).contains("lost its majority")
        }
        try await drill.expectProblem(at: hosts[1], in: hosts)
        _ = try await hosts.operate(at: 1) { client in
          var request = GroupRecovery.Request(group: "a", lost: [])
          request.last = try await client.recover(request).lastLogID
          request.reason = "two disks are lost"
          return try await client.recover(request)
        }
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
  ]

  static let troubled: [WayOut] = [
    WayOut("a server is down", following: "Start the servers that are down") { drill in
      try await RegisterHosts.withOne { hosts in
        try await hosts.stop(3)
        #expect(try await drill.expectProblem(at: hosts[1], in: hosts).contains("group 'a'"))
        try await hosts.start(3)
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
    WayOut("a preparation fails", following: "remove the causes that 'raftctl groups'") { drill in
      let isMissing = Guarded(false)
      try await RegisterHosts.withOne(
        prepare: { host in
          host.prepareEachReplica { _, _ in
            if isMissing.withLock({ $0 }) { throw MissingSetting() }
          }
        },
        body: { hosts in
          isMissing.withLock { $0 = true }
          try await hosts.stopAndStart(1)
          try await hosts.wait {
            try await Self.listedProblem(in: hosts).contains("MissingSetting")
          }
          try await drill.expectProblem(at: hosts[1], in: hosts)
          isMissing.withLock { $0 = false }
          try await drill.expectRecovery(of: hosts, with: [1])
        })
    },
  ]
}
