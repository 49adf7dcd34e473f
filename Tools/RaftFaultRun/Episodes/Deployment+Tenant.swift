import RaftConcurrency
import RaftService
import RaftTesting

// The life of one group beside those of the load, which go on meanwhile.
extension Deployment {
  /// The name of that group; it exists only during its episode.
  static var tenant: String { "tenant" }

  /// Backs up a group while a chain of jobs runs, removes it, creates it anew, and then restores it.
  func replaceTenant(_ random: inout SeededGenerator) async throws {
    let ids: [NodeID] = Array(self.cluster.ids.shuffled(using: &random).prefix(3))
    guard let host = try self.cluster[ids[0]] as? RaftHost<Server.Machine> else { return }
    let receiver: JobReceiver = self.tenantReceiver
    let first = Job(
      number: 1, receiver: .slow, spelling: random.pick(Job.Spelling.allCases), stageCount: 3)
    let chain: [Job] = Array(sequence(first: first, next: \.successor))
    let path: String = "\(try self.cluster.directory)/tenant-backup"
    try await host.createGroup(Self.tenant, on: ids)
    try await self.write(
      [JobRecord(kind: random.pick([.ask, .plan]), job: first)], to: Self.tenant)
    await self.cluster.clock.sleep(for: random.time(upTo: 2000))
    try await self.leader(of: Self.tenant).backUp(to: path)
    try await self.checkTenant(after: chain)

    try await self.recreateTenant(at: host, on: ids, down: random.pick([nil, ids[1]]))

    try await host.removeGroup(Self.tenant)
    receiver.history.withLock { $0.noteRestore() }
    self.report("the tenant is restored")
    try await host.createGroup(Self.tenant, restoring: path)
    await self.cluster.clock.sleep(for: .seconds(3))
    if let event = receiver.history.withLock({ $0.events.first }) {
      throw Violation("hold ignored: the restored tenant has performed \(event.job) unasked")
    }
    try await self.resumeEffects(of: Self.tenant)
    try await self.checkTenant(after: chain)
    try await host.removeGroup(Self.tenant)
    try await self.awaitHealth()
  }

  /// Removes the group with a job and a timer pending; one with its name must inherit neither, nor any ID.
  ///
  /// - Parameter down: A host that misses both changes, and then returns with its replica of the former group.
  private func recreateTenant(at host: RaftHost<Server.Machine>, on ids: [NodeID], down: NodeID?)
    async throws
  {
    let receiver: JobReceiver = self.tenantReceiver
    let endless = Job(number: 2, receiver: .dead, attemptsMax: nil)
    try await self.write(
      [JobRecord(kind: .start), JobRecord(kind: .ask, job: endless)], to: Self.tenant)
    try await self.waitForCall(of: endless, at: receiver)
    self.report(
      "the tenant is removed and created again\(down.map { ", while \($0) is down" } ?? "")")
    if let down { try await self.machines.cutPower(of: Int(down.rawValue)) }
    try await host.removeGroup(Self.tenant)
    let callCount: Int = receiver.events(.called, of: endless).count
    try await host.createGroup(Self.tenant, on: ids)
    try await self.awaitHealth()
    let job = Job(number: 3, receiver: .slow)
    try await self.write([JobRecord(kind: .ask, job: job)], to: Self.tenant)
    let records: [JobRecord] = try await self.waitForEnds(of: [job], in: Self.tenant)
    let leader: RaftServer<Server.Machine> = try await self.leader(of: Self.tenant)
    let pendingCount: Int = try await leader.pendingEffects().count + leader.pendingTimers().count
    let lateCount: Int = receiver.events(.called, of: endless).count - callCount
    guard records.allSatisfy({ $0.job == job }), pendingCount == 0, lateCount == 0 else {
      throw Violation(
        "removed group lives on: \(lateCount) attempts, \(pendingCount) effects and timers, \(records)"
      )
    }
    if let violation = receiver.history.withLock({ $0.idViolation }) { throw Violation(violation) }
  }

  private func checkTenant(after jobs: [Job]) async throws {
    let records: [JobRecord] = try await self.waitForEnds(of: jobs, in: Self.tenant)
    if let violation = self.tenantReceiver.history.withLock({ $0.violation(in: records) }) {
      throw Violation(violation)
    }
  }
}
