import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

// "Without room on a majority, a cluster is read-only", and deleting data is a way out.
extension Deployment {
  func fillDisk(of number: Int, leaving free: Int) throws {
    try FullDisks.fill(
      self.cluster.disk(number), beside: self.machines.root(of: number), leaving: free)
    self.machines.impaired.insert(number)
    for load in self.loads {
      load.state.withLock { $0.mayMeetFullDisk = true }
      // In memory, no timer of the journal fires without room, so they keep their order.
      guard self.plan.usesSQLite else { continue }
      load.history.withLock { $0.numbersOnFullDisks.append($0.highestSeen..<Int.max) }
      load.receiver.history.withLock { $0.hadFullDatabases = true }
    }
  }

  /// Notes that the disks have room again, so that further timers must fire in their order.
  func noteRoom() async {
    for (load, access) in zip(self.loads, self.accesses) {
      guard load.history.withLock({ $0.numbersOnFullDisks.last?.upperBound == .max }),
        let journal = try? await self.journal(by: access)
      else { continue }
      load.history.withLock { history in
        history.numbersOnFullDisks = history.numbersOnFullDisks.map {
          $0.clamped(to: 0..<journal.count + 1)
        }
      }
    }
  }

  /// Lets another program or the cluster's own writes fill the disks of a majority, and finds the way out.
  func fillDisks(byOwnWrites isByOwnWrites: Bool, _ random: inout SeededGenerator) async throws {
    try await self.awaitHealth()
    try await self.finishDeployment()
    // A timer that has waited for room may have left some ballast.
    _ = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    let all = self.machines.all
    // A group is on some of the hosts, and a witness stores too little to fill its disk.
    let mayLeaveSome = !isByOwnWrites && !self.plan.uses(.hosts) && self.plan.witness == nil
    let spared = mayLeaveSome ? random.draw(0...(all.count - 1) / 2) : 0
    let full = all.shuffled(using: &random).dropFirst(spared).sorted()
    self.report("\(isByOwnWrites ? "writes fill" : "another program fills") the disks of \(full)")
    func fill() throws {
      for number in full {
        // A state in memory also keeps room for its next snapshot.
        let (reserve, used) = try (
          self.machines.store.reserveSize, self.cluster.disk(number).usage(of: "/").byteCount
        )
        let data =
          try self.plan.usesSQLite
          ? 0 : used - self.machines.directories(of: number).count * reserve
        try self.fillDisk(of: number, leaving: isByOwnWrites ? 4 * reserve + max(0, data) : 0)
      }
    }
    if random.happens(oneIn: 2) {
      self.report("the ballast expires")
      try await self.expireBallast(fitsSnapshot: isByOwnWrites, after: fill)
      try await self.machines.endFaults()
      // The timer that has waited for room fires now.
      return await self.cluster.clock.sleep(for: .seconds(5))
    }
    try fill()
    await self.cluster.clock.sleep(for: .seconds(3))
    let byteCount = try await self.writeUntilRejected(expires: false)
    for _ in 0..<2 {
      try await self.restartAll(&random, refilling: isByOwnWrites ? [] : full)
      for access in self.accesses {
        _ = try await self.retrying("a read") {
          try await Server.Machine.entries(1...1, by: access.client, .linearizable)
        }
      }
    }
    try await self.retrying("freeing the space of removed files") {
      let open = try all.flatMap { try self.cluster.disk($0).removedOpenFiles }
      guard open.isEmpty else { throw Violation("\(open) are open") }
    }
    let path = "\(try self.cluster.directory)/backup-\(random.next())"
    try await self.retrying("a backup") {
      // A minority can have filled up first, and then lags.
      let leader = all.first { (try? self.cluster[$0].metrics.state) == .leader }
      try await self.cluster[leader ?? all[0]].writeBackup(to: path)
    }
    try await Server.verifyBackup(at: path)
    let found = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    guard found == byteCount else {
      throw Violation("false error: \(byteCount) bytes were acknowledged, and \(found) written")
    }
    if isByOwnWrites {
      _ = try await self.retrying("a write after a deletion") {
        try await self.changeBallast(by: self.ballastSize)
      }
      _ = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    }
    try await self.machines.endFaults()
  }

  /// The free bytes and the long files of each server, for the report of a failure.
  var files: String {
    func list(_ directory: String, on disk: any FileSystem) -> [String] {
      ((try? disk.names(in: directory)) ?? []).sorted().flatMap { name -> [String] in
        let path = FilePath.joining(directory, name)
        guard let status = try? disk.status(of: path) else { return [] }
        if status.kind == .directory { return list(path, on: disk) }
        return status.size < 8 << 10 ? [] : ["\(name) \(status.size >> 10)"]
      }
    }
    return self.machines.all.map { number in
      guard let disk = try? self.cluster.disk(number),
        let root = try? self.machines.root(of: number)
      else { return "" }
      let free = FullDisks.availableBytes(in: root).map { "free \($0 >> 10)" } ?? "no limit"
      let removed = disk.removedOpenFiles.map { "removed but open: \($0)" }
      let files = [free] + removed + list("/", on: disk) + list(root, on: SystemFileSystem())
      return "\nKiB on server \(number): \(files.joined(separator: ", "))"
    }.joined()
  }

  var ballastSize: Int { min(32 << 10, self.machines.store.reserveSize / 16) }

  /// Adds so many bytes, or deletes all; returns how many there were before.
  func changeBallast(by byteCount: Int?, expires: Bool = false) async throws -> Int {
    try Server.Machine.number(
      in: await self.accesses[0].client.write(Server.Machine.ballast(byteCount, expires: expires)))
  }

  /// Returns the acknowledged bytes when writes have been rejected for three seconds.
  func writeUntilRejected(expires: Bool) async throws -> Int {
    var (byteCount, rejections) = (0, 0)
    // A client gives up after a second. A full leader may try a transfer meanwhile, and a balancer may
    // lead several attempts to a witness.
    let limit = Duration.seconds(self.plan.uses(.balancer) && self.plan.witness != nil ? 9 : 5)
    // Logs, snapshots and free pages make room too.
    let sizeMax =
      try self.machines.all.compactMap { FullDisks.size(of: try self.machines.root(of: $0)) }.max()
      ?? 0
    while rejections < 4 {
      guard byteCount <= sizeMax else {
        throw Violation("not read-only: the disks take \(byteCount) bytes")
      }
      let start = self.cluster.clock.now()
      do {
        _ = try await self.changeBallast(by: self.ballastSize, expires: expires)
        (byteCount, rejections) = (byteCount + self.ballastSize, 0)
      } catch {
        guard (error as? ClusterError)?.kind == .storageFull,
          self.cluster.clock.now() < start + limit
        else {
          throw Violation("not read-only: a write is not rejected at once: \(error)\(self.files)")
        }
        rejections += 1
        await self.cluster.clock.sleep(for: .seconds(1))
      }
    }
    return byteCount
  }

  /// Ends all servers in one way or the other; the other program takes what they have freed.
  private func restartAll(_ random: inout SeededGenerator, refilling full: [Int]) async throws {
    for number in self.machines.all {
      // A real file system makes the reserve durable by itself, and a removal before it reuses that space.
      let (disk, root) = try (self.cluster.disk(number), self.machines.root(of: number))
      for directory in try self.machines.directories(of: number) {
        try disk.open(directory + "/RESERVE", .createIfMissing).sync()
        for name in ["", "/log", "/snapshots"] { try disk.syncDirectory(directory + name) }
      }
      let before = SystemFileSystem().usage(of: root).byteCount
      if random.happens(oneIn: 2) || self.cluster.failure(of: number) != nil {
        try await self.machines.cutPower(of: number)
      } else {
        try await self.cluster.stop(number)
      }
      // On one real disk, the reserve would have taken what a closed database has freed.
      let freed = max(0, before - SystemFileSystem().usage(of: root).byteCount)
      if full.contains(number) { try self.fillDisk(of: number, leaving: freed) }
    }
    for number in self.machines.all { try await self.machines.start(number) }
  }

  func retrying<Value>(_ name: String, _ call: () async throws -> Value) async throws
    -> Value
  {
    let deadline = self.cluster.clock.deadline(in: .seconds(20))
    while true {
      do { return try await call() } catch {
        guard await deadline.pause(for: .milliseconds(500)) else {
          throw Violation("down on full disks: \(name) fails: \(error)\(self.files)")
        }
      }
    }
  }
}
