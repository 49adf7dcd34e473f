import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The events of all groups of a host have a limit")
struct EventBudgetTests {
  private typealias Hosts = TestCluster<RaftHost<Alarms>>

  private static let bytesMax: Int = 64 << 10

  /// Runs a host whose budget holds about sixty of the events of ``publish(_:in:of:)``.
  private static func run(_ body: @escaping @Sendable (Hosts) async throws -> Void) async throws {
    try await TestCluster.runHosts(
      machine: { _ in Alarms() }, servers: 1,
      configure: { _, options in
        options.configuration.writeBytesMax = 16 << 10
        options.server.eventBytesMax = Self.bytesMax / 2
        options.memoryBytesMax = 2 * Self.bytesMax
      }, body: body)
  }

  /// Creates a group, and publishes events of a thousand bytes in it.
  private static func publish(_ count: Int, in name: String, of hosts: Hosts) async throws {
    try await hosts[1].createGroup(name)
    let group: RaftServer<Alarms> = try await hosts[1].group(name)
    for _ in 0..<count { try await group.write(Alarms.Ring(String(repeating: "e", count: 1000))) }
    _ = try await group.eventPosition()
    try await hosts.advance(by: .seconds(1))
  }

  private static func buffer(of name: String, in hosts: Hosts) async throws -> EventBuffer {
    try #require(await hosts[1].group(name).forwarding.application).read(\.events)
  }

  @Test("The oldest events go first, and only their subscribers get an error")
  func oldestFirst() async throws {
    try await Self.run { hosts in
      let names: [String] = ["a", "b", "c", "d"]
      for name in names { try await Self.publish(25, in: name, of: hosts) }

      var buffers: [EventBuffer] = []
      for name in names { buffers.append(try await Self.buffer(of: name, in: hosts)) }
      #expect(buffers[0].events.isEmpty)
      #expect((1..<25).contains(buffers[1].events.count))
      #expect(buffers[2...].map(\.events.count) == [25, 25])
      let total: Int = buffers.map(\.byteCount).reduce(0, +)
      #expect((Self.bytesMax * 9 / 10...Self.bytesMax).contains(total))

      let emptied: RaftServer<Alarms> = try await hosts[1].group("a")
      await expectError(.eventsLost) { _ = try await emptied.events(after: .start).take(1) }
      #expect(try await hosts[1].group("c").events(after: .start).take(25).count == 25)
      // A subscriber that has seen all events of its group has lost none.
      try await emptied.write(Alarms.Ring("next"))
      #expect(try await emptied.events(after: buffers[0].last).take(1).map(\.event) == ["next"])
    }
  }

  @Test("The events of snapshots count after a restart")
  func restart() async throws {
    try await Self.run { hosts in
      let names: [String] = ["a", "b", "c", "d"]
      for name in names {
        try await Self.publish(25, in: name, of: hosts)
        let node: RaftNode<Alarms> = try await hosts[1].group(name).node
        node.triggers.buildSnapshot()
        try await hosts.wait { node.metrics.snapshot == node.metrics.applied }
      }
      try await hosts.crash(1)
      try await hosts.restart(1)

      var total: Int = 0
      for name in names { _ = try await hosts[1].group(name).eventPosition() }
      for name in names { total += try await Self.buffer(of: name, in: hosts).byteCount }
      #expect(total <= Self.bytesMax)
      #expect(try hosts[1].replicas.factory.budgets.events.byteCount == total)
      #expect(try await Self.buffer(of: "d", in: hosts).events.count == 25)
    }
  }

  @Test("A removed group gives its part back")
  func removal() async throws {
    try await Self.run { hosts in
      let budget: EventBudget = try hosts[1].replicas.factory.budgets.events
      try await Self.publish(10, in: "kept", of: hosts)
      let kept: Int = budget.byteCount
      try await Self.publish(10, in: "removed", of: hosts)
      #expect(budget.byteCount == 2 * kept)

      try await hosts[1].removeGroup("removed")
      try await hosts.wait { budget.byteCount == kept }
    }
  }
}
