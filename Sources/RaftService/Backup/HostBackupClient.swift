import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Backs up and restores all groups through one server, which may be in another process.
struct HostBackupClient: Sendable {
  typealias Location = HostBackupCall.Location

  private static let groupsAtOnce = 4
  /// After so many groups have used up their time, the others are not tried.
  private static let timeoutsMax = 8
  private static let unexpected = ClusterError(.unsupported, "the response is not part of a backup")

  /// How long a group is retried after its first failure.
  let limit: Duration
  var clock: any NodeClock = SystemClock()
  let send: @Sendable (HostBackupCall) async throws -> HostBackupCall.Response

  // MARK: Backing up

  /// Writes a directory under a temporary name, and renames it when all groups are verified.
  func backUp(to path: String) async throws -> HostBackupInfo {
    guard case .listed(var info, let names) = try await self.call(.list) else {
      throw Self.unexpected
    }
    let parent = FilePath.parent(of: path)
    let target = FilePath.joining(parent, FilePath.lastComponent(of: path))
    guard !path.isEmpty, try await Backup.withFiles({ try $0.status(of: target) }) == nil else {
      throw StorageError(
        .io, "cannot write the backup to '\(path)': give a path that is not in use")
    }
    let draft = Backup.draft(of: target)
    try await Backup.createDirectory(draft)
    do {
      let groups = Guarded<[HostBackupInfo.Group]>([])
      try await self.forEach(names) { index, attempt in
        // A group that was removed meanwhile is left out.
        guard let location = try await self.locate(names[index]) else { return }
        let server = location.servers[attempt % location.servers.count]
        let file = FilePath.joining(draft, HostBackupInfo.Group.file(location.number))
        let backup = try await Backup.download(to: file) {
          try await self.download($0, of: location.number, at: server)
        }
        groups.withLock {
          $0.append(.init(name: names[index], backup: backup, number: location.number))
        }
      }
      info.groups = groups.withLock { $0.sorted { $0.name < $1.name } }
      info.machineVersion = info.groups.map(\.backup.machineVersion).reduce(
        info.machineVersion, max)
      let manifest = info.manifest
      try await Backup.withFiles { files in
        let file = FilePath.joining(draft, HostBackupInfo.fileName)
        try files.replaceFile(at: file, with: manifest)
        _ = try HostBackupInfo(manifest: files.readFile(at: file), at: file)
        try files.renameDirectory(draft, to: target)
        try files.syncDirectory(parent)
      }
      return info
    } catch {
      try? await Backup.withFiles { try $0.removeAll(draft) }
      throw error
    }
  }

  // MARK: Restoring

  /// Reserves all names, then fills the groups; returns those that an earlier restore had filled.
  func restore(from path: String) async throws -> [String] {
    let groups = try await HostBackupInfo.read(path).groups
    let names = groups.map(\.name)
    try await self.forEach(names) { index, _ in
      _ = try await self.locate(names[index], isReserving: true)
    }
    let kept = Guarded(Set(names))
    try await self.forEach(names) { index, _ in
      guard let location = try await self.locate(names[index]) else {
        throw ClusterError(.invalid, "it was removed while it was restored")
      }
      guard location.restorer != nil else {
        throw ClusterError(.invalid, "it was created without the backup: remove it, and repeat")
      }
      if let server = try await self.serverWithData(of: location) {
        return try await self.fill(location, at: server, with: groups[index])
      }
      guard !location.hasLostMajority else {
        throw ClusterError(.invalid, "it has lost its majority: remove it, and repeat")
      }
      kept.withLock { _ = $0.remove(names[index]) }
      try await self.upload(groups[index], in: path, to: location)
    }
    return kept.withLock { $0.sorted() }
  }

  /// Fills those groups that the registry began with, and that have never had data.
  ///
  /// Several servers may do so at once; each begins with the groups that it restores itself.
  func fillReserved(of backup: HostBackupInfo, in path: String, at server: NodeID) async throws {
    for isOwn in [true, false] {
      try await self.forEach(backup.groups.map(\.name)) { index, _ in
        // A group with another number was created later.
        guard let location = try await self.locate(backup.groups[index].name),
          location.number == index + 1, let restorer = location.restorer,
          (restorer == server) == isOwn,
          !location.hasLostMajority, try await self.serverWithData(of: location) == nil
        else { return }
        try await self.upload(backup.groups[index], in: path, to: location)
      }
    }
  }

  /// `nil` only if all replicas respond that they are empty.
  private func serverWithData(of location: Location) async throws -> NodeID? {
    var failure: (any Error)?
    for server in location.servers {
      do {
        let state = try await self.call(.relay(.probe, group: location.number, to: server))
        if state == .filled { return server }
        // A move has changed the first replica, and two must not bootstrap.
        if state == .filling, server != location.restorer {
          throw ClusterError(.unavailable, "server \(server) is still restoring it")
        }
      } catch {
        failure = error
      }
    }
    if let failure { throw failure }
    return nil
  }

  private func upload(_ group: HostBackupInfo.Group, in directory: String, to location: Location)
    async throws
  {
    guard let server = location.restorer else { throw Self.unexpected }
    let (path, size) = (try await group.verifiedFile(in: directory), Int(group.backup.byteCount))
    for offset in stride(from: 0, to: size, by: BackupSource.pieceBytes) {
      let piece = try await Backup.withFiles {
        try $0.open(path, .readOnly)
          .read(exactly: min(BackupSource.pieceBytes, size - offset), at: offset)
      }
      let step = HostBackupCall.Step.upload(piece, offset: offset, checksum: group.backup.checksum)
      guard try await self.call(.relay(step, group: location.number, to: server)) == .empty else {
        break
      }
    }
    try await self.fill(location, at: server, with: group)
  }

  private func fill(_ location: Location, at server: NodeID, with group: HostBackupInfo.Group)
    async throws
  {
    let step = HostBackupCall.Step.fill(checksum: group.backup.checksum)
    while try await self.call(.relay(step, group: location.number, to: server)) == .filling {}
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

  /// `nil` if there is no such group.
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

  /// Runs the body for each group, and again after a `ClusterError` that may pass.
  private func forEach(
    _ names: [String],
    _ body: @escaping @Sendable (_ index: Int, _ attempt: Int) async throws -> Void
  ) async throws {
    let state = Guarded((failures: [String: String](), untried: [String](), timeouts: 0))
    await Array(names.indices).forEach(atOnce: Self.groupsAtOnce) { index in
      guard state.withLock({ $0.timeouts < Self.timeoutsMax }) else {
        return state.withLock { $0.untried.append(names[index]) }
      }
      var deadline: Deadline?
      var backoff = Backoff(from: .milliseconds(10), upTo: .milliseconds(640))
      for attempt in 0... {
        do { return try await body(index, attempt) } catch {
          let (cause, end) = (
            error as? ClusterError, deadline ?? self.clock.deadline(in: self.limit)
          )
          let mayPass = cause != nil && cause?.kind != .invalid
          guard mayPass, await end.pause(for: backoff.next()) else {
            return state.withLock {
              $0.failures[names[index]] = cause?.message ?? "\(error)"
              $0.timeouts += mayPass ? 1 : 0
            }
          }
          deadline = end
        }
      }
    }
    try Task.checkCancellation()
    let (failures, untried, _) = state.withLock { $0 }
    guard failures.isEmpty else {
      throw HostBackupError(groups: failures, untried: untried.sorted())
    }
  }
}
