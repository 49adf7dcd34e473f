package import Raft
package import RaftCluster

/// The names of the service calls of operators, without the prefix `ServiceRequest.operatorPrefix`.
enum OperatorCall: String {
  case status, transfer, remove, backup, groups, recover, promote, demote, rebalance, skip, top
  case canStop = "can-stop"
  case hostBackup = "host-backup"
  case drain, resume
  case removeGroup = "remove-group"
  case replaceGroup = "replace-group"
  case timers, effects, query, migrate
  case cancelTimer = "cancel-timer"
  case retryEffect = "retry-effect"
  case removeEffect = "remove-effect"
  case selectEffects = "select-effects"
  case changeGivenUp = "change-given-up"
  case pauseEffects = "pause-effects"
  case resumeEffects = "resume-effects"
  case groupNames = "group-names"
  case compareMigrations = "compare-migrations"
  case repairMigrations = "repair-migrations"

  var name: String { ServiceRequest.operatorPrefix + self.rawValue }
  /// Whether this is one of the calls that select effects, which release 0.6.0 lacks.
  var selectsEffects: Bool { [.selectEffects, .changeGivenUp].contains(self) }
  /// Whether the call changes the cluster, so that a lost response leaves its outcome unknown.
  var changesState: Bool {
    [.transfer, .remove, .recover, .promote, .demote, .rebalance, .skip].contains(self)
      || [.cancelTimer, .retryEffect, .removeEffect, .changeGivenUp, .migrate].contains(self)
      || [.drain, .resume, .removeGroup, .replaceGroup, .repairMigrations].contains(self)
      || [.pauseEffects, .resumeEffects].contains(self)
  }

  /// The body of the calls that concern a member, and of `rebalance`, `skip` and `removeGroup`.
  struct Change: Hashable, Codable {
    /// The longest time for which a server retries.
    static let millisecondsMax: UInt32 = 240_000

    let node: NodeID?
    let milliseconds: UInt32
    var movesAtOnce: Int?
    var movesPerSecond: Int?
    /// For `skip`: the index of an entry, or the ID of a timer or an effect.
    var item: String?
    var group: String?

    var limit: Duration { .milliseconds(min(self.milliseconds, Self.millisecondsMax)) }

    var member: NodeID {
      get throws {
        guard let node else { throw ClusterError(.invalid, "no member is named") }
        return node
      }
    }
  }

  /// The response to a ``Change``.
  enum Outcome: Hashable, Codable {
    case transferred(to: NodeID)
    case removed
    case notMember
    case checked(ProbeResult)
    case changedRole
    /// The item was skipped, with the affected timer if there is one; release 0.6.0 never names it.
    case skipped(timer: SkippedTimer?)
    case rebalanced(moves: Int, isDone: Bool)
    case failed(ClusterError)
  }
}

extension Calls {
  static let groups = ServiceCall<Int, HostStatus?>(OperatorCall.groups.name)
  static let top = ServiceCall<CallReport.Request, CallReport>(OperatorCall.top.name)
  static let hostBackup = ServiceCall<HostBackupCall, HostBackupCall.Response>(
    OperatorCall.hostBackup.name)
  static let replaceGroup = ServiceCall<GroupReplacement.Call, GroupReplacement.Response>(
    OperatorCall.replaceGroup.name)
  static let recover = ServiceCall<GroupRecovery.Request, GroupRecovery.Response>(
    OperatorCall.recover.name)
}

/// The client for an operator's calls to one server, through its raft port.
///
/// It encodes the calls of `raftctl`, and turns transport errors into `ClusterError`s that say
/// whether a change may have taken effect. It does not fail over to other servers.
package struct OperatorClient: Sendable {
  /// Sends a service call once.
  package typealias Send =
    @Sendable (_ name: String, _ body: [UInt8], _ limit: Duration) async throws(TransportError) ->
    [UInt8]

  /// The time that the client waits beyond the server's own limit, for the server's last attempt
  /// and its response.
  static let margin = Duration.seconds(10)

  let address: String
  let timeout: Duration
  private let send: Send

  package init(of address: String, timeout: Duration, send: @escaping Send) {
    self.address = address
    self.timeout = timeout
    self.send = send
  }

  package func status() async throws(ClusterError) -> ServerStatus {
    try await self.response(to: .status, [], within: self.timeout)
  }

  /// Returns what a host knows about its groups, problems first, or `nil` if the server is not a
  /// host.
  package func groups(limit: Int) async throws(ClusterError) -> HostStatus? {
    try await self.response(to: .groups, [UInt8](encoding: limit), within: self.timeout)
  }

  /// Which operations, queries and groups take the server's time.
  package func callReport(of period: CallReport.Period, groupCountMax: Int)
    async throws(ClusterError) -> CallReport
  {
    let request = CallReport.Request(period: period, groupCountMax: groupCountMax)
    return try await self.response(to: .top, [UInt8](encoding: request), within: self.timeout)
  }

  /// Whether the server is a host that raftctl can operate.
  package var isHost: Bool {
    get async throws(ClusterError) {
      do { return try await self.groups(limit: 0) != nil } catch {
        guard error.kind == .unsupported else { throw error }
        return false
      }
    }
  }

  /// Transfers the leadership to a voter, or with `nil` to any other voter, and returns the new
  /// leader.
  package func transferLeadership(to id: NodeID?) async throws(ClusterError) -> NodeID {
    guard case .transferred(let leader) = try await self.change(.transfer, id) else {
      throw self.malformed.afterChange
    }
    return leader
  }

  /// Removes a member; `false` if there is none with this ID.
  package func removeMember(_ id: NodeID) async throws(ClusterError) -> Bool {
    try await self.change(.remove, id) == .removed
  }

  /// Makes a member a voter, or a permanent learner.
  package func changeRole(of id: NodeID, toVoter: Bool) async throws(ClusterError) {
    _ = try await self.change(toVoter ? .promote : .demote, id)
  }

  /// Moves all replicas away from a host, or lets it get some again.
  package func setDraining(_ isDraining: Bool, of id: NodeID) async throws(ClusterError) {
    _ = try await self.change(isDraining ? .drain : .resume, id)
  }

  /// Removes a group of a host with its data; `false` if there is none with this name.
  package func removeGroup(_ name: String) async throws(ClusterError) -> Bool {
    try await self.change(.removeGroup, nil, group: name) == .removed
  }

  /// Spreads the replicas of hosts until that is done, or the timeout is over.
  package func rebalance(movesAtOnce: Int?, movesPerSecond: Int?) async throws(ClusterError)
    -> (moves: Int, isDone: Bool)
  {
    let outcome = try await self.change(
      .rebalance, nil, movesAtOnce: movesAtOnce, movesPerSecond: movesPerSecond)
    guard case .rebalanced(let moves, let isDone) = outcome else {
      throw self.malformed.afterChange
    }
    return (moves, isDone)
  }

  /// Skips the entry with this index, or removes the timer or the effect with this ID.
  ///
  /// - Returns: The timer whose operation is skipped, if there is one.
  @discardableResult
  package func skip(_ item: String, in group: String?) async throws(ClusterError) -> SkippedTimer? {
    let outcome: OperatorCall.Outcome = try await self.change(.skip, nil, item: item, group: group)
    guard case .skipped(let timer) = outcome else { throw self.malformed.afterChange }
    return timer
  }

  /// Whether the cluster keeps its majorities without this member.
  package func canStop(_ id: NodeID) async throws(ClusterError) -> ProbeResult {
    guard case .checked(let result) = try await self.change(.canStop, id) else {
      throw self.malformed
    }
    return result
  }

  /// Examines a group of a host, and recovers it if the request has a confirmation.
  package func recover(_ request: GroupRecovery.Request) async throws(ClusterError) -> GroupRecovery
  {
    var request = request
    request.milliseconds = UInt32(clamping: Int(self.timeout / .milliseconds(1)))
    let response: GroupRecovery.Response = try await self.response(
      to: .recover, [UInt8](encoding: request), within: self.timeout + Self.margin)
    switch response {
    case .done(let recovery): return recovery
    case .failed(let error): throw error
    }
  }

  /// Downloads a backup; the timeout applies to each piece.
  package func backUp(
    to path: String, consistency: ReadConsistency = .linearizable,
    progress: (@Sendable (BackupProgress) -> Void)? = nil
  ) async throws -> BackupInfo {
    try await Backup.download(to: path, consistency: consistency, progress: progress) {
      try await self.call(.backup, $0, within: self.timeout)
    }
  }

  /// Passes a backup to `output` piece by piece, without verifying it.
  package func streamBackup(
    consistency: ReadConsistency, to output: (_ piece: [UInt8], BackupProgress) throws -> Void
  ) async throws {
    func call(_ body: [UInt8]) async throws -> [UInt8] {
      try await self.call(.backup, body, within: self.timeout)
    }
    var transfer = Backup.Transfer(consistency)
    var offset = UInt64(0)
    do {
      while case (let bytes, let total) = try await transfer.piece(at: offset, by: call),
        !bytes.isEmpty
      {
        offset += UInt64(bytes.count)
        try output(bytes, BackupProgress(byteCount: offset, totalByteCount: total))
      }
    } catch {
      await transfer.end(by: call)
      throw error
    }
    await transfer.end(by: call)
  }

  /// Downloads the backup of a host, or returns `nil` if the server is not a host or runs an older
  /// release.
  package func backUpHost(
    to path: String, consistency: ReadConsistency = .linearizable,
    progress: @escaping @Sendable (String) -> Void = { _ in }
  ) async throws -> HostBackupInfo? {
    if consistency == .local {
      guard try await self.isHost else { return nil }
      guard try await self.status().machineVersionMax != nil else {
        throw ClusterError(
          .invalid,
          "\(self.address) runs an older release, whose backup needs a majority: omit --local, or "
            + "copy its directory while it is stopped")
      }
    }
    var client = self.hostClient
    client.progress = progress
    do {
      return try await consistency == .local
        ? client.backUpLocally(to: path) : client.backUp(to: path)
    } catch let error as ClusterError where error.kind == .unsupported {
      return nil
    }
  }

  /// Uploads the backup of a host; returns the groups that an earlier restore had filled.
  ///
  /// - Parameter group: The only group to restore; by default all are.
  package func restoreHost(
    from path: String, group: String? = nil,
    progress: @escaping @Sendable (String) -> Void = { _ in }
  ) async throws -> [String] {
    try await self.restoringClient(progress).restore(from: path, only: group)
  }

  /// Replaces the state of a group with a backup, as
  /// ``RaftHost/replaceGroup(_:restoring:retryingFor:)`` does.
  package func replaceGroup(
    _ name: String, restoring path: String,
    progress: @escaping @Sendable (String) -> Void = { _ in }
  ) async throws {
    let replacement = GroupReplacement(name: name, client: try await self.restoringClient(progress))
    {
      try await self.response(
        to: .replaceGroup, [UInt8](encoding: $0), within: self.timeout + Self.margin)
    }
    try await replacement.run(restoring: path)
  }

  private func restoringClient(_ progress: @escaping @Sendable (String) -> Void)
    async throws(ClusterError) -> HostBackupClient
  {
    // Check once up front, or each group would wait for a server that is down or is not a host.
    guard try await self.groups(limit: 0) != nil else {
      throw ClusterError(
        .invalid, "\(self.address) is not a host: a single server restores a backup at its start")
    }
    var client = self.hostClient
    client.progress = progress
    return client
  }

  var hostClient: HostBackupClient {
    HostBackupClient(limit: self.timeout) {
      try await self.response(
        to: .hostBackup, [UInt8](encoding: $0), within: self.timeout + Self.margin)
    }
  }

  private func change(
    _ call: OperatorCall, _ id: NodeID?, movesAtOnce: Int? = nil, movesPerSecond: Int? = nil,
    item: String? = nil, group: String? = nil
  ) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    let change = OperatorCall.Change(
      node: id, milliseconds: UInt32(clamping: Int(self.timeout / .milliseconds(1))),
      movesAtOnce: movesAtOnce, movesPerSecond: movesPerSecond, item: item, group: group)
    let outcome: OperatorCall.Outcome = try await self.response(
      to: call, [UInt8](encoding: change), within: change.limit + Self.margin)
    if case .failed(let error) = outcome { throw error }
    return outcome
  }

  /// Sends a call, and translates transport errors into advice for the operator.
  ///
  /// Only the calls for backups are retried after a lost connection, since they are safe to repeat.
  func call(_ call: OperatorCall, _ body: [UInt8], within limit: Duration)
    async throws(ClusterError) -> [UInt8]
  {
    var retries = call == .backup || call == .hostBackup ? 2 : 0
    while true {
      do {
        return try await self.send(call.name, body, limit)
      } catch .connectionLost where retries > 0 {
        retries -= 1
      } catch .unsupported where call == .groupNames {
        throw ClusterError(
          .unsupported,
          "\(self.address) is too old for --all-groups, or is not the raft port of a host: "
            + "upgrade it, or name each group with --group")
      } catch .unsupported where call.selectsEffects,
        // An older server rejects a long name before it looks at the call.
        .tooLarge where call.selectsEffects && body.count <= 256 << 10
      {
        throw ClusterError(
          .unsupported,
          "\(self.address) is too old to select effects, or is not the raft port of a RaftServer: "
            + "upgrade it, or retry and remove effects by their IDs")
      } catch .unsupported where call == .top {
        throw ClusterError(
          .unsupported,
          "\(self.address) runs release 0.6.0 or earlier, which measures no calls: upgrade it")
      } catch .unsupported {
        throw ClusterError(
          .unsupported,
          "\(self.address) does not know this operator request: it runs an older release, or this "
            + "is not the raft port of a RaftServer")
      } catch .remote(let reason) {
        let line = reason.prefix { !$0.isNewline }
        throw ClusterError(.invalid, "\(self.address) rejects the request: \(line)")
      } catch .unreachable(let reason) {
        throw ClusterError(.unavailable, reason)
      } catch {
        throw ClusterError(error, "\(self.address): \(error)", changesState: call.changesState)
      }
    }
  }

  func response<Value: Decodable>(to call: OperatorCall, _ body: [UInt8], within limit: Duration)
    async throws(ClusterError) -> Value
  {
    let bytes = try await self.call(call, body, within: limit)
    do { return try bytes.decoded() } catch {
      throw call.changesState ? self.malformed.afterChange : self.malformed
    }
  }

  private var malformed: ClusterError {
    ClusterError(.unsupported, "the response of \(self.address) cannot be decoded")
  }
}
