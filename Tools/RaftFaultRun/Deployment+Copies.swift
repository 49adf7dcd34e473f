import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

// Old copies of a server's disk, and live copies of the cluster. Each step stays within the cases in
// which Guarantees promises that no acknowledged write is lost.
extension Deployment {
  /// The leader, which has known the server, must notice the old copy.
  func rollBackDisk(of number: Int) async throws {
    let image = try await self.oldImage(of: number)
    try await self.machines.cutPower(of: number)
    await self.beginRequests(for: .seconds(5))
    try self.install(image, at: number)
    try await self.awaitHealth(besideCopyAt: number)
  }

  /// A copy starts while all others are down; if the cluster has grown, it is that of its founder.
  func startOldDiskAlone(at drawn: Int) async throws {
    let founder =
      self.machines.all.contains(1) && drawn != self.plan.witness ? self.foundersImage : nil
    let number = founder == nil ? drawn : 1
    let image = if let founder { founder } else { try await self.oldImage(of: number) }
    try await self.machines.cutPower(of: number)
    await self.beginRequests(for: .seconds(5))
    try await self.machines.cutPowerOfAll()
    try self.install(image, at: number)
    self.machines.listsCurrentPeers = true
    self.report("server \(number) starts alone")
    try await self.machines.startUnlessCorrupt(number)
    for _ in 0..<4 { await self.beginRequests(for: .seconds(2)) }
    try await self.awaitHealth(besideCopyAt: number)
  }

  /// The leader fails when only it and the old copy had the last writes, so nobody may be elected.
  func rollBackBeforeElection(at number: Int) async throws {
    // The leader of a quiescent group sends nothing by which a copy could be noticed.
    guard !self.plan.uses(.hosts), !self.plan.uses(.witness) else {
      return try await self.rollBackDisk(of: number)
    }
    let image = try await self.oldImage(of: number)
    let all = self.machines.all
    guard let leader = try all.first(where: { try self.cluster[$0].metrics.state == .leader }),
      leader != number
    else { return try await self.rollBackDisk(of: number) }
    let leadership = try self.cluster[leader].metrics.leadership
    let lagging = all.filter { $0 != leader && $0 != number }.prefix((all.count - 1) / 2)
    for other in lagging { self.machines.isolate(other) }
    await self.beginRequests(for: .seconds(1))
    let confirmed = try self.cluster[leader].metrics.committed
    try await self.machines.cutPower(of: number)
    try self.install(image, at: number)
    try await self.machines.startUnlessCorrupt(number)
    func own() -> Metrics? { try? self.cluster[number].metrics }
    // The refill takes only some round trips.
    for _ in 0..<100 where own()?.isRolledBack != true {
      await self.cluster.clock.sleep(for: .milliseconds(10))
    }
    if own()?.isRolledBack == true {
      self.report("server \(number) knows that it is old, and the leader \(leader) fails")
      try await self.machines.cutPower(of: leader)
      self.cluster.network.heal()
      for _ in 0..<3 { await self.beginRequests(for: .seconds(2)) }
    } else if own()?.lastLogID.nextIndex ?? 0 < confirmed.nextIndex {
      guard try self.cluster[leader].metrics.leadership != leadership || self.isFormerMember(number)
      else {
        throw Violation("old copy: the leader \(leader) does not notice it at server \(number)")
      }
      // The manual's remedy, since the leader lacks the majority to refill it.
      try await self.machines.cutPower(of: number)
      try self.machines.erase(number)
    }
    try await self.awaitHealth(besideCopyAt: number)
  }

  /// A copy that was replaced or removed meanwhile may know no present leader; the manual then empties it.
  private func awaitHealth(besideCopyAt number: Int) async throws {
    try await self.machines.endFaults()
    for _ in 0..<20 where self.isFormerMember(number) {
      await self.cluster.clock.sleep(for: .seconds(1))
    }
    if self.isFormerMember(number) {
      self.report("the copy at server \(number) is emptied")
      try await self.machines.cutPower(of: number)
      try self.machines.erase(number)
    }
    try await self.awaitHealth()
  }

  /// Whether all other servers know that the data at this one is no member's.
  private func isFormerMember(_ number: Int) -> Bool {
    guard let own = try? self.cluster[number].metrics,
      let incarnation = try? self.cluster[number].incarnation
    else { return false }
    return self.machines.running.filter { $0 != number }.allSatisfy {
      (try? self.cluster[$0].metrics)?.effectiveMembership.membership?.member(own.id)?.incarnation
        != incarnation
    }
  }

  /// An image from an earlier power cut, or else a new one that the server then leaves behind.
  private func oldImage(of number: Int) async throws -> Machines<Server>.Image {
    if let image = self.images[number] { return image }
    try await self.machines.cutPower(of: number)
    let image = try self.machines.image(of: number)
    self.images[number] = image
    try await self.awaitHealth()
    await self.beginRequests(for: .seconds(1))
    return image
  }

  private func install(_ image: Machines<Server>.Image, at number: Int) throws {
    try self.machines.install(image, at: number)
    // The image may be that of a replaced disk, whose replicas may then join anew.
    self.lostIncarnations[number] = nil
  }

  // MARK: Live copies

  /// Restores a backup at an address that the clients list, as in a drill, while the cluster is down.
  func runRestoredCopy(from drawn: Int) async throws {
    let (copy, path) = (
      Machines<Server>.firstCopy, "\(try self.cluster.directory)/drill-\(self.cluster.now)"
    )
    let number = drawn == self.plan.witness ? self.machines.all[0] : drawn
    do { try await self.cluster[number].writeBackup(to: path) } catch {
      throw Violation("not healthy: a backup fails: \(error)")
    }
    try await self.machines.start(copy, as: 1, peers: [copy], restoring: path)
    try await self.machines.cutPowerOfAll()
    try await self.outlast(copies: [copy])
  }

  /// Starts copies of all disks at other addresses, while the cluster is down.
  func runOnCopiedDisks() async throws {
    try await self.machines.cutPowerOfAll()
    let (all, root) = (self.machines.all, try self.cluster.directory)
    let copies = all.indices.map { Machines<Server>.firstCopy + $0 }
    for (number, copy) in zip(all, copies) {
      try self.machines.install(self.machines.image(of: number), at: copy)
      if self.plan.uses(.hosts) {
        try self.cluster.disk(copy).renameDirectory("\(root)/\(number)", to: "\(root)/\(copy)")
      }
      // A copy may fail to start.
      try? await self.machines.start(copy, as: number)
    }
    try await self.outlast(copies: copies)
  }

  /// A write that is acknowledged by a copy is then missing from the journal.
  private func outlast(copies: [Int]) async throws {
    for (load, access) in zip(self.loads, self.accesses) {
      self.requests.append(
        self.cluster.task {
          _ = await load.write(load.nextEntry()) {
            try await access.client.write($0, within: .seconds(30))
          }
        }
      )
    }
    await self.beginRequests(for: .seconds(12))
    try await self.machines.endFaults()
    await self.beginRequests(for: .seconds(4))
    for copy in copies {
      try? await self.cluster.crash(copy, .dropUnsynced)
      try self.machines.erase(copy)
      self.cluster.forget(copy)
    }
  }
}
