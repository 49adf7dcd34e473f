import RaftConcurrency
import RaftService
import RaftTesting

// "A migration that fails halts the upgrade, while the older build goes on serving the database."
extension Deployment {
  /// Installs a build with a further migration, which in two of three cases first fails for one journal.
  func deployMigration(_ random: inout SeededGenerator) async throws {
    let index = random.draw(0...self.loads.count - 1)
    let (load, access) = (self.loads[index], self.accesses[index])
    let holders = self.holders(of: load.group).shuffled(using: &random)
    let fails = holders.count > 1 && !random.happens(oneIn: 3)
    if fails { try await self.setObstacle(isPresent: true, by: access) }
    self.machines.build.number += 1
    self.report("build \(self.machines.build.number) is deployed\(fails ? ", and fails" : "")")
    guard fails else { return }
    let upgraded = try await self.upgradeUntilHalted(holders, of: load.group)
    for number in holders.dropFirst(upgraded.count) {
      let replica = try await self.cluster[number].replica(of: load.group)
      let position = try await load.requireWrite(load.plainEntry()) { try await replica.write($0) }
      _ = try await Server.Machine.entries(position...position, at: replica)
    }
    for (load, access) in zip(self.loads, self.accesses) {
      do { try await self.call(load, access) } catch {
        throw Violation("not available: beside a failed migration: \(error)")
      }
    }
    guard random.happens(oneIn: 2) else {
      self.report("the older build corrects the rows")
      try await self.setObstacle(isPresent: false, by: access)
      return try await self.awaitHealth()
    }
    // Nothing then serves the journal.
    if random.happens(oneIn: 2) { try await self.restart(holders.dropFirst(upgraded.count)) }
    self.report("the operator corrects the rows")
    let (transport, address) = (self.machines.outsider(), self.cluster.address(upgraded[0]))
    let client = OperatorClient(of: address, timeout: .seconds(20)) {
      name, body, limit throws(TransportError) in
      try await transport.call(name, body, at: address, member: nil, within: limit)
    }
    do {
      try await client.migrate(
        after: "DELETE FROM obstacles", in: load.group.isEmpty ? nil : load.group)
    } catch {
      throw Violation("not healthy: a correction fails: \(error)")
    }
    try await self.awaitHealth()
  }

  /// Gives all servers the installed build; its migrations need room, and `can-stop` would halt it without any.
  func finishDeployment() async throws {
    for number in self.machines.all where self.machines.builds[number] != self.machines.build.number
    {
      try await self.cluster.stop(number)
      try await self.awaitHealth()
    }
  }

  /// The servers that have the journal.
  private func holders(of group: String) -> [Int] {
    self.machines.all.filter { number in
      guard number != self.plan.witness, let own = try? self.cluster[number].metrics(of: group)
      else { return false }
      return own.effectiveMembership.membership?.isVoter(own.id) == true && own.removedAt == nil
    }
  }

  private func setObstacle(isPresent: Bool, by access: Load.Access) async throws {
    guard let command = Server.Machine.obstacle(isPresent: isPresent) else { return }
    try await access.client.write(command, within: .seconds(30))
  }

  private func restart(_ numbers: some Sequence<Int>) async throws {
    for number in numbers {
      try await self.cluster.stop(number)
      try await self.machines.start(number)
    }
  }

  /// Follows the manual, and returns the servers that have the new build when `can-stop` names the cause.
  private func upgradeUntilHalted(_ holders: [Int], of group: String) async throws -> [Int] {
    for (count, number) in holders.enumerated() {
      var isHalted = false
      try await self.wait {
        let server = try self.cluster[holders[0]]
        guard let result = try? await server.canStop(NodeID(UInt64(number)), within: .seconds(2))
        else { return "not healthy: can-stop fails" }
        let words = result.description.split { !$0.isLetter }
        isHalted = words.contains("UNIQUE") && (group.isEmpty || words.contains(group[...]))
        return result.passes || isHalted ? nil : "not healthy: \(result)"
      }
      if isHalted { return Array(holders.prefix(count)) }
      try await self.restart([number])
    }
    throw Violation("upgrade not halted: no server is left that serves '\(group)'")
  }
}
