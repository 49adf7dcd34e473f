import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftPlatform
import RaftServing

/// Faults of processes and of their disks.
extension FaultInjector {
  /// Longer than followers promise to wait for a leader.
  private static let standstill = 800...2500
  /// How long a fault of a disk waits for somebody to meet it.
  private static let encounter: Duration = .seconds(3)
  /// How long a server whose disk failed may take to end.
  private static let surrender: Duration = .seconds(3)

  /// Disturbs one server that runs, and has it run again.
  func disturb(
    _ server: ChaosServer, _ kind: FaultKind, _ random: inout SeededGenerator
  ) async throws(Failure) {
    switch kind {
    case .killed, .powerCut:
      await server.process.kill()
      if kind == .powerCut { try self.cutPower(server, &random) }
      self.note(kind, "server \(server.id)")
      await self.sleep(0...1500, &random)
    case .stopped:
      server.process.child?.signal(SIGSTOP)
      self.note(kind, "server \(server.id)")
      await self.sleep(Self.standstill, &random)
      server.process.child?.signal(SIGCONT)
    case .terminated:
      self.note(kind, "server \(server.id)")
      if server.isRunning { try await server.process.stop(within: .seconds(30)) }
      await self.sleep(0...800, &random)
    case .bytesFlipped:
      try await self.flip(server, &random)
    case .diskEmptied:
      guard await self.canLoseData(of: server) else { return }
      await server.emptyDisk()
      self.emptied.withLock { _ = $0.insert(server.id) }
      self.note(kind, "server \(server.id)")
      await self.sleep(0...800, &random)
    default:
      try await self.injectFault(server, kind, &random)
    }
    try await self.cluster.start(server)
    if kind == .killed || kind == .powerCut || kind == .diskEmptied {
      try await self.interruptTransfer(to: server, &random)
    }
  }

  /// Kills a server, or cuts its power, if it soon receives or restores a snapshot.
  private func interruptTransfer(to server: ChaosServer, _ random: inout SeededGenerator)
    async throws(Failure)
  {
    guard self.cluster.launch.arguments.contains("sqlite"), self.cluster.launch.groups == nil else {
      return
    }
    let (files, deadline) = (SystemFileSystem(), ContinuousClock.now + .seconds(2))
    let isRestoreMeant = Bool.random(using: &random)
    func isInTransfer() -> Bool {
      let names = try? files.names(in: server.data + (isRestoreMeant ? "" : "/snapshots"))
      return names?.contains { $0.hasSuffix(isRestoreMeant ? "-new" : ".new") } ?? false
    }
    while !isInTransfer() {
      guard .now < deadline, !Task.isCancelled else { return }
      try? await ContinuousClock().sleep(for: .microseconds(500))
    }
    await server.process.kill()
    if Bool.random(using: &random) { try self.cutPower(server, &random) }
    let phase = isRestoreMeant ? "restored a snapshot" : "received a snapshot or stored a mark"
    self.tally.withLock { $0.count("servers killed while they \(phase)") }
    try await self.cluster.start(server)
  }

  /// Whether a majority keeps its data if this server loses it too.
  private func canLoseData(of server: ChaosServer) async -> Bool {
    for id in self.emptied.withLock({ $0 }) {
      guard let other = self.cluster.server(id), await self.cluster.isVoter(other) else { continue }
      self.emptied.withLock { _ = $0.remove(id) }
      self.tally.withLock { $0.count("emptied servers that voted again during the faults") }
    }
    var lost = self.emptied.withLock { $0 }.union([server.id])
    if let corrupt = self.corrupt.withLock({ $0 }) { lost.insert(corrupt) }
    return lost.count <= (self.cluster.launch.groups == nil ? Round.voters / 2 : 1)
  }

  /// Kills all of these at once, or cuts their power, and starts them again.
  func crash(
    _ servers: [ChaosServer], _ kind: FaultKind, _ random: inout SeededGenerator
  ) async throws(Failure) {
    await withTaskGroup { group in
      for server in servers { group.addTask { await server.process.kill() } }
    }
    if kind == .allPowerCut {
      for server in servers { try self.cutPower(server, &random) }
    }
    self.note(kind, "servers \(servers.map(\.id))")
    await self.sleep(0...500, &random)
    for server in servers { try await self.cluster.start(server) }
  }

  private func cutPower(_ server: ChaosServer, _ random: inout SeededGenerator) throws(Failure) {
    let lost = try server.cutPower(&random)
    self.tally.withLock { $0.count("bytes lost by power cuts", lost) }
  }

  /// Makes the disk of a server reject writes, fail or hang.
  private func injectFault(
    _ server: ChaosServer, _ kind: FaultKind, _ random: inout SeededGenerator
  ) async throws(Failure) {
    let control = server.control
    let seen: FaultControl.Word
    let effect: String
    switch kind {
    case .diskFull:
      (seen, effect) = (.seenFull, "writes refused for lack of space")
      server.process.expectEnd()
      control[.freeBytes] = Int64.random(in: 0...40_000, using: &random)
    case .writeFailed, .syncFailed:
      (seen, effect) = (.seenFailed, "writes and syncs failed")
      server.process.expectEnd()
      control[kind == .writeFailed ? .failWrites : .failSyncs] = 1
    default:
      (seen, effect) = (.seenStalled, "writes and syncs held back")
      control[.stall] = 1
    }
    let before = control[seen]
    self.note(kind, "server \(server.id)")
    if kind == .diskStalled {
      await self.sleep(Self.standstill, &random)
      control.repairDisk()
    } else {
      let deadline = ContinuousClock.now.advanced(by: Self.encounter)
      while control[seen] == before, ContinuousClock.now < deadline, !Task.isCancelled {
        try? await ContinuousClock().sleep(for: .milliseconds(20))
      }
      let hasEnded =
        control[seen] > before
        ? await server.process.child?.end(within: Self.surrender) != nil : false
      control.repairDisk()
      if hasEnded { self.tally.withLock { $0.count("servers that ended for their disk") } }
    }
    let met = Int(control[seen] - before)
    self.tally.withLock { $0.count(effect, met) }
    // Whatever the disk did to it: it starts anew, so that its end is a surprise again.
    if kind != .diskStalled { await server.process.kill() }
  }

  /// Changes bytes of one server's sealed data, while it runs or stands still.
  ///
  /// One server at a time: it is to be rebuilt from the others.
  private func flip(_ server: ChaosServer, _ random: inout SeededGenerator) async throws(Failure) {
    guard await self.canLoseData(of: server) else { return }
    let isFree = self.corrupt.withLock { corrupt in
      guard corrupt == nil || corrupt == server.id else { return false }
      corrupt = server.id
      return true
    }
    guard isFree, !server.isBeingRebuilt else { return }
    let isStopped = Bool.random(using: &random)
    if isStopped { await server.process.kill() }
    guard let flip = try Self.flip(server, withSnapshot: isStopped, &random) else { return }
    self.note(.bytesFlipped, "server \(server.id), \(flip)")
  }

  /// Flips a bit of a server's sealed data; `nil` if it has none.
  static func flip(
    _ server: ChaosServer, withSnapshot isSnapshotMeant: Bool, _ random: inout SeededGenerator
  ) throws(Failure) -> SealedData.Flip? {
    let sealed = SealedData(in: server.data)
    do throws(FileError) {
      var stretches = try sealed.segments()
      if isSnapshotMeant, let snapshot = try sealed.newestSnapshot() { stretches.append(snapshot) }
      guard let flip = try sealed.flip(oneOf: stretches, &random) else { return nil }
      server.note(flip)
      return flip
    } catch {
      // The server may have purged the file meanwhile.
      if error.code == .notFound { return nil }
      throw Failure(.failed, "no byte could be flipped: \(error)")
    }
  }
}
