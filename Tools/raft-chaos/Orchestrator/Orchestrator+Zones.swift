import RaftCommandLine
import RaftFiles
import RaftJSON
import RaftServing

// What the option `--autopilot` adds. The servers 0 and 3 are in the preferred zone.
extension Orchestrator {
  /// Lets a zone fail with its voter and its learner, and then each of the two alone.
  func failZone() async throws(Failure) {
    let production = self.production
    try await self.scale(to: 3)
    let (first, spare) = (production.servers[0], try production.add(asLearner: true))
    try await production.start([spare])
    try await self.waitForRoles(voters: [0, 1, 2], learners: [3])
    try await production.waitUntilReady()
    let (firstID, spareID) = try await (production.id(of: first), production.id(of: spare))

    self.report("the zone of \(first.id) and \(spare.id) fails")
    try await production.stop([first, spare], gracefully: false)
    try await production.waitForWrites("while a zone is down")
    let end = ContinuousClock.now + self.site.options.deadVoterTimeout * 2
    while .now < end { try await self.waitForRoles(voters: [0, 1, 2], learners: [3]) }
    // A learner that returns first would rightly take the voter's place.
    try await production.start([first])
    try await production.waitUntilReady()
    try await production.start([spare])
    try await production.wait(for: "the leadership to return to \(first.id)") {
      try await production.roles()?.leader == 0 ? nil : "another server leads"
    }
    self.site.count("zones that failed and led again")

    try await self.stop(first, gracefully: false)
    try await self.waitForRoles(voters: [1, 2, 3])
    try await production.waitForWrites("after \(first.id) was replaced")
    try await production.start([first])
    try await self.waitForRoles(voters: [1, 2, 3], learners: [0])
    self.site.count("dead voters replaced")
    try await self.operate(["promote", "\(firstID)"])
    if production.isOfHosts { try await self.operate(["rebalance"]) }

    try await self.stop(spare, gracefully: false)
    try await self.waitForRoles(voters: [0, 1, 2])
    try await production.start([spare])
    try await self.waitForRoles(voters: [0, 1, 2, 3])
    self.site.count("dead voters removed and admitted again")
    try await self.operate(["demote", "\(spareID)"])
    try await self.waitForRoles(voters: [0, 1, 2], learners: [3])
    try await self.scale(to: 3)
    try await self.waitForBackup()
  }

  private func operate(_ words: [String]) async throws(Failure) {
    try await self.production.wait(for: "raftctl \(words.joined(separator: " "))") {
      let report = try await self.production.raftctl(words)
      return report.code == .done ? nil : report.text
    }
  }

  private func waitForRoles(voters: [Int], learners: [Int] = []) async throws(Failure) {
    try await self.production.wait(for: "the voters \(voters) and the learners \(learners)") {
      guard let roles = try await self.production.roles() else { return "there is no leader" }
      return (roles.voters, roles.learners) == (voters, learners) ? nil : "\(roles)"
    }
  }

  /// Waits until the schedule has taken another backup, which `raftctl` accepts.
  private func waitForBackup() async throws(Failure) {
    let directory = self.site.backups(of: self.production.label)
    func newest() -> String? {
      let files = SystemFileSystem()
      let paths = ((try? files.names(in: directory)) ?? []).flatMap { cluster in
        ((try? files.names(in: "\(directory)/\(cluster)")) ?? []).map {
          "\(directory)/\(cluster)/\($0)"
        }
      }
      return paths.filter { $0.hasSuffix(".backup") }.max()
    }
    let former = newest()
    try await self.production.wait(for: "a scheduled backup") {
      guard let path = newest(), path != former else { return "there is no new one" }
      let report = try await self.site.raftctl(["backup", "verify", path])
      return report.code == .done ? nil : report.text
    }
    self.site.count("scheduled backups verified")
  }
}

/// The members by their ordinals, as the leader knows them.
private struct Roles {
  let leader: Int
  let voters: [Int]
  let learners: [Int]

  init?(status json: String, addresses: [String]) {
    func ordinal(_ node: JSONNode) -> Int {
      (try? node["raft_addr"].string()).flatMap(addresses.firstIndex) ?? -1
    }
    guard let node = try? Deployment.leader(inStatus: json),
      let members = try? node["members"].elements()
    else { return nil }
    let voters = members.filter { (try? $0["voter"].bool()) == true }.map(ordinal).sorted()
    (self.leader, self.voters) = (ordinal(node), voters)
    self.learners = members.map(ordinal).filter { !voters.contains($0) }.sorted()
  }
}

extension Deployment {
  /// `nil` without a leader.
  fileprivate func roles() async throws(Failure) -> Roles? {
    let report = try await self.raftctl(["status"], ["--format", "json"])
    return Roles(status: report.output, addresses: self.addresses.map(ChaosEnvironment.name))
  }
}
