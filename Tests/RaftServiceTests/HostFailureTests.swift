import RaftCluster
import RaftConcurrency
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite("Hosts report what has failed", .realTime, .timeLimit(.minutes(5)))
struct HostFailureTests {
  private static let limit = LoopbackSite.limit

  @Test("A removal that stops halfway says so, and a restart keeps the server")
  func halfRemoved() async throws {
    try await Hosts.with { hosts in
      try await hosts.stop(2)
      try await hosts[1].registry.read { _ in }
      // As after a crash between the two steps of a removal.
      try await hosts[1].registry.write(.forget(3))
      try await hosts.until { $0[1].readiness.description == "the server is being removed" }
      try await hosts.start(2)
      try await hosts.stop(3)
      try await hosts.start(3)
      #expect(try await hosts[1].createGroup("a"))
    }
  }

  @Test("A group without a majority of running replicas is unavailable, even if it was silent")
  func stoppedReplicas() async throws {
    try await Hosts.with {
      $0.balancesLeaders = false
    } body: { hosts in
      for name in ["led", "followed"] {
        try await hosts[1].createGroup(name)
        try await hosts.write(1, to: name, at: 1)
      }
      try await hosts[1].group("led").transferLeadership(to: 1)
      try await hosts[1].group("followed").transferLeadership(to: 2)
      try await hosts.untilWellAndQuiescent()
      for id in [3, 2] {
        for name in ["led", "followed"] {
          // A failure that is not retried.
          let error = StorageError(.foreign, "it is of a newer format")
          try await hosts[id].group(name).node.core.post(.stop(.storage(error)))
        }
      }
      try await hosts[1].createGroup("broken at 1", on: [1])
      try await hosts.until { $0[0].groups.map(\.isUnavailable) == [true, true, true] }
      try await hosts.abandon()
    }
  }

  @Test("A restore that never ended is named as the problem")
  func unrestored() async throws {
    try await Hosts.with(1) { hosts in
      try await hosts[1].registry.write(
        .create("a", on: [1], count: 1, avoiding: [], isRestored: true))
      try await hosts.until { $0[0].groups.first?.problem?.contains("restore") == true }
      try await hosts.abandon()
    }
  }

  @Test("A restored group stays if it finds no majority in time")
  func restoredWithoutMajority() async throws {
    try await Hosts.with { hosts in
      let path = try "\(hosts.directory)/backup"
      try await hosts[1].createGroup("a", on: [1])
      try await hosts.write(7, to: "a", at: 1)
      try await hosts[1].group("a").backUp(to: path)
      let name = "broken at 2 and 3"
      await expectError(.outcomeUnknown) {
        try await hosts[1].createGroup(name, restoring: path, within: .seconds(5))
      }
      #expect(try await hosts[1].group(name).node.metrics.snapshot != nil)
      try await hosts.abandon()
    }
  }

  @Test("Work that outlasts the drain timeout does not hold up the groups")
  func slowWork() async throws {
    try await withSingleHost { _ in
      Entries()
    } configure: {
      $0.server.drainTimeout = .milliseconds(50)
    } body: { host in
      try await host.createGroup("a", within: Self.limit)
      let node = try await host.group("a", within: Self.limit).node
      await host.shutdown()
      // The cancellation does not reach this task.
      try await Task { try await LoopbackSite.until { node.metrics.failure == .shutdown } }.value
    }
  }
}
