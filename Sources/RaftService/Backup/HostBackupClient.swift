import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Backs up and restores all groups of a cluster of hosts through one server.
///
/// That server may be in another process, so `raftctl` and `RaftHost` share this code. It locates
/// each group and relays calls to its replicas. Groups are processed a few at a time and retried
/// individually, so that one failing group does not prevent the backup or restore of the others.
///
/// A restore first reserves every name with a group that has no leader, and then uploads each file
/// to the one replica that may bootstrap that group. It never overwrites a group that may have
/// data, so it can be repeated after any failure.
struct HostBackupClient: Sendable {
  typealias Location = HostBackupCall.Location

  /// How many groups are copied at once; a server sends no more backups than that at a time.
  private static let groupsAtOnce = 4
  /// The number of groups that may exhaust their retries before the remaining ones get a single
  /// attempt.
  private static let timeoutsMax = 8
  /// The number of consecutive groups that may fail with transient errors before the remaining ones
  /// are skipped.
  private static let silentMax = 64
  static let unexpected = ClusterError(.unsupported, "the response is not part of a backup")
  /// The advice for an error message when an existing group prevents its restore.
  static let replaceAdvice: String = "to overwrite it, restore it with --group and --replace"

  /// How long a group is retried after its first failure.
  let limit: Duration
  var clock: any NodeClock = SystemClock()
  let send: @Sendable (HostBackupCall) async throws -> HostBackupCall.Response
  /// Called with a human-readable line whenever there is progress.
  var progress: (@Sendable (String) -> Void)?

  // MARK: Backing up

  /// Backs up all groups with linearizable consistency.
  ///
  /// - Parameter other: The path to use instead of `path` if some groups cannot be copied.
  func backUp(to path: String, ifIncomplete other: String? = nil, on volume: BackupVolume? = nil)
    async throws -> HostBackupInfo
  {
    guard case .listed(let info, let names) = try await self.call(.list) else {
      throw Self.unexpected
    }
    let volume = volume ?? .of(path)
    return try await info.write(to: path, ifIncomplete: other, on: volume) {
      try await self.copy(names, to: $0, on: volume, .linearizable) { name, attempt in
        try await self.locate(name).map { ($0.number, $0.servers[attempt % $0.servers.count]) }
      }
    }
  }

  /// Backs up what the contacted server has applied, which needs no majority.
  func backUpLocally(to path: String) async throws -> HostBackupInfo {
    guard case .listedLocally(let info, let names, let replicas) = try await self.call(.listLocally)
    else { throw Self.unexpected }
    return try await info.write(to: path, on: .of(path)) {
      try await self.copy(names, to: $0, on: .of(path), .local) { name, _ in
        guard let number = replicas[name] else {
          throw ClusterError(.invalid, "server \(info.node) has no replica of it")
        }
        return (number, info.node)
      }
    }
  }

  /// Downloads the backups of groups into a directory, and returns them with the failures of the
  /// others.
  ///
  /// `source` returns a group's number and the server to use for an attempt, or `nil` if the group
  /// was removed.
  ///
  /// - Throws: `StorageError` if the local volume fails, since that is not the fault of any one
  ///   group.
  private func copy(
    _ names: [String], to directory: String, on volume: BackupVolume,
    _ consistency: ReadConsistency,
    from source: @escaping @Sendable (String, _ attempt: Int) async throws -> (UInt64, NodeID)?
  ) async throws -> ([HostBackupInfo.Group], HostBackupError?) {
    let groups = Guarded<[HostBackupInfo.Group]>([])
    let fault = Promise<StorageError>()
    let failure = try await self.forEach(names, as: "copied") { index, attempt in
      guard fault.current == nil, let (number, server) = try await source(names[index], attempt)
      else { return }
      let file = FilePath.joining(directory, HostBackupInfo.Group.file(number))
      do {
        let backup = try await Backup.download(to: file, on: volume, consistency: consistency) {
          try await self.download($0, of: number, at: server)
        }
        groups.withLock { $0.append(.init(name: names[index], backup: backup, number: number)) }
      } catch let error as StorageError where error.kind == .io || error.kind == .full {
        fault.fulfill(error)
      }
    }
    if let error = fault.current { throw error }
    return (groups.withLock { $0.sorted { $0.name < $1.name } }, failure)
  }

  // MARK: Restoring

  /// Reserves all names, fills the groups, and returns those that were already restored from this
  /// backup.
  ///
  /// - Parameter only: The one group to restore; by default all are.
  func restore(from path: String, only: String? = nil) async throws -> [String] {
    let backup: HostBackupInfo = try await Self.read(path, only: only)
    var failure =
      try await self.forEach(backup.groups.map(\.name), as: "reserved") { index, _ in
        _ = try await self.locate(backup.groups[index].name, isReserving: true)
      } ?? HostBackupError(groups: [:], untried: [])
    let unreserved = Set(failure.names)
    let groups = backup.groups.filter { !unreserved.contains($0.name) }
    let kept = Guarded(Set(groups.map(\.name)))
    let unfilled = try await self.forEach(groups.map(\.name), as: "restored") { index, _ in
      let group = groups[index]
      guard let location = try await self.locate(group.name) else {
        throw ClusterError(.invalid, "it was removed while it was restored")
      }
      guard location.restorer != nil else {
        throw ClusterError(.invalid, "it was created without the backup: \(Self.replaceAdvice)")
      }
      if let server = try await self.serverWithData(of: group.name, at: location) {
        var state = FillProgress()
        return try await self.fill(location, at: server, with: group.backup, &state)
      }
      guard !location.hasLostMajority else {
        throw ClusterError(.invalid, "it has lost its majority: \(Self.replaceAdvice)")
      }
      kept.withLock { _ = $0.remove(group.name) }
      try await self.upload(group, in: path, to: location)
    }
    failure.groups.merge(unfilled?.groups ?? [:]) { $1 }
    failure.untried = (failure.untried + (unfilled?.untried ?? [])).sorted()
    for name in backup.missing ?? [] {
      failure.groups[name] = "the backup is incomplete, and lacks it"
    }
    guard failure.groups.isEmpty else { throw failure }
    return kept.withLock { $0.sorted() }
  }

  /// Reads the manifest of a backup, reduced to one group if `name` is given.
  private static func read(_ path: String, only name: String?) async throws -> HostBackupInfo {
    var backup: HostBackupInfo = try await HostBackupInfo.read(path)
    guard let name else { return backup }
    // Verify the file first, so that a corrupt one does not leave the name reserved.
    _ = try await HostBackupInfo.file(of: name, in: path)
    backup.groups.removeAll { $0.name != name }
    backup.missing = nil
    return backup
  }

  /// Fills the groups that were reserved when the registry was bootstrapped, and that have never
  /// had data.
  ///
  /// Several servers may do this at once. Each begins with the groups that it bootstraps itself.
  func fillReserved(of backup: HostBackupInfo, in path: String, at server: NodeID) async throws {
    var failure: HostBackupError?
    for isOwn in [true, false] {
      let next = try await self.forEach(backup.groups.map(\.name), as: "restored") { index, _ in
        let group = backup.groups[index]
        // A group with another number was created later.
        guard let location = try await self.locate(group.name),
          location.number == index + 1, let restorer = location.restorer,
          (restorer == server) == isOwn, !location.hasLostMajority,
          try await self.serverWithData(of: group.name, at: location) == nil
        else { return }
        try await self.upload(group, in: path, to: location)
      }
      failure = failure ?? next
    }
    if let failure { throw failure }
  }

  /// Returns a server whose replica of the group has data, or `nil` if the group is certainly
  /// empty.
  ///
  /// - Throws: `ClusterError` if a replica that may have data does not respond, or if a former
  ///   first replica is still restoring the group.
  private func serverWithData(of name: String, at location: Location) async throws -> NodeID? {
    var failures: [NodeID: ClusterError] = [:]
    for server in location.servers {
      let state: HostBackupCall.Response
      do {
        state = try await self.call(.relay(.probe, group: location.number, to: server))
      } catch let error as ClusterError {
        failures[server] = error
        continue
      }
      if state == .filled { return server }
      // A move has changed which replica is first. Wait, since two replicas must not both
      // bootstrap.
      if state == .filling, server != location.restorer {
        throw ClusterError(.unavailable, "server \(server) is still restoring it")
      }
    }
    guard let failure = failures.min(by: { $0.key < $1.key })?.value else { return nil }
    // Until a group's replicas change, only the first can restore it, so a minority may be down.
    if location.isSettled == true, let first = location.restorer, failures[first] == nil,
      Redundancy(of: location.servers, where: { failures[$0] == nil }).works(),
      try await self.locate(name) == location
    {
      return nil
    }
    throw ClusterError(
      failure.kind,
      "\(failure.message); it may have data there: start that server, and repeat, or \(Self.replaceAdvice)"
    )
  }

  private func upload(_ group: HostBackupInfo.Group, in directory: String, to location: Location)
    async throws
  {
    let file: String = try await group.verifiedFile(in: directory)
    var state = FillProgress()
    try await self.upload(
      file, group.backup, of: group.name, on: .of(directory), to: location, continuing: &state)
  }

  /// Fills a group with a verified file, and returns when a majority of its replicas has that
  /// state.
  func upload(
    _ path: String, _ backup: BackupInfo, of name: String, on volume: BackupVolume,
    to location: Location, continuing state: inout FillProgress
  ) async throws {
    guard let server = location.restorer else { throw Self.unexpected }
    let size: Int = Int(backup.byteCount)
    state.noteAttempt()
    for offset in stride(from: state.offset, to: size, by: BackupSource.pieceBytes) {
      let piece = try await volume.run {
        try $0.open(path, .readOnly)
          .read(exactly: min(BackupSource.pieceBytes, size - offset), at: offset)
      }
      let step = HostBackupCall.Step.upload(piece, offset: offset, checksum: backup.checksum)
      guard try await self.call(.relay(step, group: location.number, to: server)) == .empty else {
        break
      }
      state.noteStored(offset..<offset + piece.count)
      if offset > 0 {
        self.progress?("sent \(offset + piece.count) of \(size) bytes of '\(name)'")
      }
    }
    state.noteSent()
    do {
      try await self.fill(location, at: server, with: backup, &state)
    } catch let error as ClusterError where error.kind == .invalid && state.isResumed {
      // Pieces are not synced, so a crash between attempts may have corrupted the server's copy.
      // Send the file again before concluding that the backup is unusable.
      guard state.deadline?.isOver != true else { throw error }
      state.startOver()
      throw ClusterError(.unavailable, error.message)
    }
  }

  /// Asks the server to restore the uploaded file, and polls until a majority of the group has the
  /// state.
  private func fill(
    _ location: Location, at server: NodeID, with backup: BackupInfo, _ state: inout FillProgress
  ) async throws {
    let step = HostBackupCall.Step.fill(checksum: backup.checksum)
    let deadline: Deadline =
      state.deadline ?? self.clock.deadline(in: Backup.snapshotLimit(byteCount: backup.byteCount))
    state.deadline = deadline
    while try await self.call(.relay(step, group: location.number, to: server)) == .filling {
      state.noteAdvance()
      guard deadline.isOver else { continue }
      throw ClusterError(
        .invalid,
        "server \(server) is still restoring it: check the disks of the group's servers and the rate "
          + "of snapshots, and repeat")
    }
  }

  // MARK: Calls

  private func call(_ call: HostBackupCall) async throws -> HostBackupCall.Response {
    try Task.checkCancellation()
    let response = try await self.send(call)
    if case .failed(let error) = response { throw error }
    return response
  }

  /// Relays a call of `Backup.download` to a replica.
  func download(_ body: [UInt8], of group: UInt64, at server: NodeID) async throws -> [UInt8] {
    let response = try await self.call(.relay(.download(body), group: group, to: server))
    guard case .downloaded(let bytes) = response else { throw Self.unexpected }
    return bytes
  }

  /// Returns the location of a group, or `nil` if there is no such group.
  ///
  /// - Parameter isReserving: Whether to create a missing group, without a leader, to reserve its
  ///   name.
  func locate(_ name: String, isReserving: Bool = false) async throws -> Location? {
    do {
      guard
        case .located(let location) = try await self.call(.locate(name, isReserving: isReserving)),
        !location.servers.isEmpty
      else { throw Self.unexpected }
      return location
    } catch let error as ClusterError where error.kind == .notFound {
      return nil
    }
  }

  /// Runs `body` for each group, a few at a time, and retries it after any `ClusterError` except
  /// `invalid`.
  ///
  /// - Returns: The groups that have failed, if there are any.
  private func forEach(
    _ names: [String], as result: String,
    _ body: @escaping @Sendable (_ index: Int, _ attempt: Int) async throws -> Void
  ) async throws -> HostBackupError? {
    let state = Guarded((error: HostBackupError(groups: [:], untried: []), timeouts: 0, silent: 0))
    let doneCount = Guarded(0)
    await Array(names.indices).forEach(atOnce: Self.groupsAtOnce) { index in
      guard state.withLock({ $0.silent < Self.silentMax }) else {
        return state.withLock { $0.error.untried.append(names[index]) }
      }
      let isRetried = state.withLock { $0.timeouts < Self.timeoutsMax }
      var deadline: Deadline?
      var backoff = Backoff(from: .milliseconds(10), upTo: .milliseconds(640))
      for attempt in 0... {
        do {
          try await body(index, attempt)
          doneCount.withLock {
            $0 += 1
            self.progress?("\(result) \($0) of \(names.count) groups")
          }
          return state.withLock { $0.silent = 0 }
        } catch {
          let cause = error as? ClusterError
          let end = deadline ?? self.clock.deadline(in: self.limit)
          let mayPass = cause != nil && cause?.kind != .invalid
          guard mayPass, isRetried, await end.pause(for: backoff.next()) else {
            return state.withLock {
              $0.error.groups[names[index]] = cause?.message ?? "\(error)"
              $0.timeouts += mayPass ? 1 : 0
              $0.silent = mayPass ? $0.silent + 1 : 0
            }
          }
          deadline = end
        }
      }
    }
    try Task.checkCancellation()
    var error = state.withLock { $0.error }
    error.untried.sort()
    return error.groups.isEmpty ? nil : error
  }
}
