public import Raft
public import RaftCluster

extension RaftServer {
  /// Replicates a command from any server, applies it exactly once, and returns its response.
  ///
  /// The command is retried across changes of the leader. When the method returns, this server's
  /// machine has applied it.
  ///
  /// - Parameters:
  ///   - command: The command.
  ///   - key: Makes the retries of your own clients safe: for ``ServerOptions/keyRetention``, the
  ///     same command with this key gets the first response at any server, and is not applied
  ///     again. It has 1 to 256 bytes, and needs a response that is `Codable`, `Void`, or a
  ///     `Result` of such types.
  ///   - limit: How long to retry.
  /// - Throws: `ClusterError`, which says whether the command may have taken effect.
  @discardableResult
  public func write(
    _ command: Machine.Command, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Machine.Response {
    do { return try await self.forwarding.write(command, key: key, within: limit) } catch {
      throw self.replica.explained(error)
    }
  }

  /// Replicates commands from any server, applies each exactly once and in order, and returns their
  /// responses.
  ///
  /// This costs less than a call for each command, but is no transaction: a read can see a part of
  /// the commands, and after a change of the leader other writes can come between them. There may be
  /// 65,536 commands, which together must not exceed `Configuration.writeBytesMax`.
  ///
  /// - Throws: `ClusterError`. If it says that the call may have taken effect, that may hold for
  ///   only some of the commands.
  @discardableResult
  public func write(
    contentsOf commands: [Machine.Command], within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> [Machine.Response] {
    do { return try await self.forwarding.write(contentsOf: commands, within: limit) } catch {
      throw self.replica.explained(error)
    }
  }

  /// Reads this server's machine, which shows every write that any server has acknowledged.
  ///
  /// If the body throws, so does the call, whose error type is then `any Error`.
  public func read<Value: Sendable>(
    within limit: Duration = .seconds(10), _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ClusterError) -> Value {
    try await self.read(.linearizable, within: limit, body)
  }

  /// Reads this server's machine as soon as it is as current as wanted.
  ///
  /// - Parameters:
  ///   - consistency: How current the state must be.
  ///   - limit: How long to wait for a leader, and for other reads and commands.
  ///   - body: Reads the machine; it should be quick, since no command is applied meanwhile. If it
  ///     throws, so does the call, whose error type is then `any Error`.
  public func read<Value: Sendable>(
    _ consistency: ReadConsistency, within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ClusterError) -> Value {
    try await self.read(
      named: .closure, consistency, within: limit, through: self.gate(for: consistency), body)
  }

  /// Returns the gate that counts the application's reads of the machine with this consistency.
  func gate(for consistency: ReadConsistency) -> CallGate {
    consistency == .local ? self.replica.queryGate : self.replica.confirmedQueryGate
  }

  /// Reads the state machine, and records the body's time in the metrics under `name`.
  ///
  /// With `nil`, nothing is recorded, so that the body can measure itself. Without a gate, no
  /// overload rejects the read.
  @inline(__always)
  package func read<Value: Sendable>(
    named name: CallName?, _ consistency: ReadConsistency, within limit: Duration,
    through gate: CallGate? = nil,
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ClusterError) -> Value {
    await self.node.yieldAfterManyReads()
    do {
      return try await self.node.read(
        consistency, retryingFor: limit, named: name, through: gate, body)
    } catch {
      throw self.replica.explained(error)
    }
  }

  /// Reads this server's machine, with a body whose error reaches the caller.
  @_disfavoredOverload  // So that other bodies keep the typed error.
  @_documentation(visibility: internal)  // So that links stay unambiguous.
  public func read<Value: Sendable>(
    _ consistency: ReadConsistency = .linearizable, within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (Machine) throws -> Value
  ) async throws -> Value {
    try await self.read(
      throwingAs: .closure, consistency, within: limit, through: self.gate(for: consistency), body)
  }

  /// Reads the state machine, and records the body in the metrics, as a failed call if it throws.
  func read<Value: Sendable>(
    throwingAs name: CallName, _ consistency: ReadConsistency, within limit: Duration,
    through gate: CallGate? = nil,
    _ body: @escaping @Sendable (Machine) throws -> Value
  ) async throws -> Value {
    let meter: CallMeter? = self.node.callMeter
    return try await self.read(named: nil, consistency, within: limit, through: gate) { machine in
      Result { try meter.measure(name) { try body(machine) } }
    }.get()
  }

  /// Waits until the state machine meets the consistency level, without reading it.
  func reach(_ consistency: ReadConsistency, within limit: Duration) async throws(ClusterError) {
    do { try await self.node.reach(consistency, retryingFor: limit) } catch {
      throw self.replica.explained(error)
    }
  }

  /// Returns the state machine's database once it meets the consistency level.
  ///
  /// Unlike a read of the state machine, this does not wait for a running command.
  package func durableStore<Store: DurableStore>(
    _ consistency: ReadConsistency, within limit: Duration
  ) async throws(ClusterError) -> Store {
    try await self.reach(consistency, within: limit)
    guard let store = self.node.durableStore as? Store else {
      throw ClusterError(.unsupported, "the machine has no \(Store.self)")
    }
    return store
  }

  /// Removes a member, from any server; nothing happens if it is not a member.
  ///
  /// The removal is rejected if the voters that remain and respond would be no majority. A removed
  /// server does not rejoin unless its directory is emptied.
  public func removeMember(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    try await self.changeMembers(.remove(id), within: limit)
  }

  /// Makes a learner a voter as soon as it has caught up; call it on any server.
  ///
  /// Nothing happens if it is a voter. After `outcomeUnknown`, it may still be promoted later.
  public func promoteMember(_ id: NodeID, within limit: Duration = .seconds(60))
    async throws(ClusterError)
  {
    try await self.changeMembers(.promote(id), within: limit)
  }

  /// Makes a member a permanent learner, which has the log but no vote; call it on any server.
  ///
  /// It is rejected if the voters that remain and respond would be no majority. The server stays a learner
  /// after a restart or the loss of its disk.
  public func demoteMember(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    try await self.changeMembers(.makeLearner(id), within: limit)
  }

  /// Has the leader change the membership; it throws for a group, whose members its host decides.
  private func changeMembers(_ request: Administration<Machine>.Request, within limit: Duration)
    async throws(ClusterError)
  {
    guard case .standalone = self.role else {
      throw ClusterError(.invalid, "the host decides on the members of a group: call moveGroup")
    }
    try await self.replica.administration.perform(request, within: limit)
  }

  /// Transfers the leadership to this voter, or with `nil` to any other; call it on any server.
  public func transferLeadership(to id: NodeID? = nil, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    let request = Administration<Machine>.Request.transfer(to: id, from: self.node.metrics.leader)
    try await self.replica.administration.perform(request, within: limit)
  }

  /// Bootstraps a cluster of these voters, for servers without peers; several of them may call it.
  ///
  /// - Returns: `false` if no majority of them agrees yet; the server then keeps trying while it
  ///   runs.
  /// - Throws: `BootstrapError.notAllowed` also if another member responds that the cluster exists.
  package func bootstrap(with members: [Member]) async throws(BootstrapError) -> Bool {
    try await self.formation?.bootstrap(with: members) ?? false
  }

  /// Whether this server has applied a write with this idempotency key, which has not expired.
  package func hasAppliedKey(key: String) async -> Bool {
    await self.forwarding.hasAppliedKey(key: key)
  }

  /// Adds to the metadata with which the server joins; call it before the server runs.
  package func describe(_ metadata: [String: String]) { self.formation?.describe(metadata) }
}
