public import Raft
import RaftConcurrency
import RaftService

/// Real servers or hosts in the test's process, without ports, on a virtual clock.
///
/// ```swift
/// try await TestCluster.run(Counter()) { cluster in
///   try await cluster.follower.write(Add(amount: 1))
///   try await cluster.crash(.leader)
///   try await cluster.advance(by: .seconds(3600))
///   #expect(try await cluster.leader.read { $0.count } == 1)
/// }
/// ```
///
/// `Server` is a `RaftServer` or a `RaftHost`. The servers have the IDs 1, 2, 3 and so on. Crash, stop
/// and start them from one task at a time. The methods throw ``TestClusterError``.
public struct TestCluster<Server: Sendable>: Sendable {
  /// A server that is named by its present role.
  public enum Role: Sendable {
    /// The server that ``TestCluster/leader`` returns.
    case leader
    /// The server that ``TestCluster/follower`` returns.
    case follower
  }

  let site: Site
  /// What further servers run.
  let program: Site.Program

  static func run<Value: Sendable>(
    _ count: Int, _ program: @escaping Site.Program,
    _ body: @Sendable (Self) async throws -> Value
  ) async throws -> Value {
    try await self.runUnstarted(count, program) { cluster in
      try await cluster.form()
      return try await body(cluster)
    }
  }

  static func runUnstarted<Value: Sendable>(
    _ count: Int, _ program: @escaping Site.Program,
    _ body: @Sendable (Self) async throws -> Value
  ) async throws -> Value {
    let site = try Site(serverCount: count)
    let watcher = Task.detached { [seconds = VirtualClock.standstillSeconds.get()] in
      guard let seconds else { return }
      if await site.clock.waitForStandstill(seconds: seconds) { await site.endStandstill() }
    }
    let result: Result<Value, any Error> = await site.clock.run {
      site.clock.watchWaits { [weak site] in site?.givesUp(after: $0) ?? false }
      let result = await Self(site: site, program: program).result(of: body)
      watcher.cancel()
      if site.endlessWait.withLock({ $0 != nil }) { await watcher.value }
      await site.close()
      return site.endlessWait.withLock { $0 }.map { .failure($0) } ?? result
    }
    await site.clock.end()
    return try result.get()
  }

  private func result<Value: Sendable>(of body: @Sendable (Self) async throws -> Value) async
    -> Result<Value, any Error>
  {
    do {
      let value = try await body(self)
      if self.isCheckedAtEnd { try await self.site.check() }
      return .success(value)
    } catch let error as ClusterError {
      // A write only says that its server has stopped.
      guard let failure = self.site.failure else { return .failure(error) }
      return .failure(TestClusterError("\(failure); the test has thrown: \(error)"))
    } catch {
      return .failure(error)
    }
  }

  private func form() async throws {
    for number in 1...self.site.peers.count {
      try await self.site.start(NodeID(UInt64(number)), with: self.program)
    }
    let obstacle = try await self.site.wait {
      if let failure = self.site.failure { throw failure }
      if let backlog = self.site.groups[0].backlog { return backlog }
      return await self.site.unreadiness()
    }
    if let obstacle { throw TestClusterError("the cluster does not form: \(obstacle)") }
  }

  // MARK: Servers

  /// The IDs of all servers, whether they run or not.
  public var ids: [NodeID] { self.site.ids }

  /// The IDs of the servers that are neither crashed nor stopped.
  public var running: [NodeID] { self.site.running.map(\.id) }

  /// The running server with this ID; a restart creates a new one.
  public subscript(id: NodeID) -> Server {
    get throws {
      let process = try self.site.running(id).process
      guard let server = process as? Server else {
        throw TestClusterError(
          "server \(id) is a \(type(of: process)): use the cluster that its upgrade has returned")
      }
      return server
    }
  }

  /// The leader of the servers that are not isolated, as soon as they have one.
  ///
  /// Among hosts, it is the leader of the registry of groups.
  public var leader: Server {
    get async throws { try await self[self.id(of: .leader)] }
  }

  /// A server that follows the ``leader`` and is not isolated.
  public var follower: Server {
    get async throws { try await self[self.id(of: .follower)] }
  }

  /// The ID of the ``leader`` or the ``follower``, whichever version of the machine it runs.
  public func id(of role: Role) async throws -> NodeID {
    try await self.site.replica(in: nil, isLeader: role == .leader).metrics.id
  }

  /// What the servers have logged, unless the test has given them another logger.
  public var logRecords: [NodeLogger.Record] { self.site.records.withLock { $0 } }

  /// Whether the replicas are compared at the end; switch it off in a test that leaves them broken.
  public var isCheckedAtEnd: Bool {
    get { self.site.isCheckedAtEnd.withLock { $0 } }
    nonmutating set { self.site.isCheckedAtEnd.withLock { $0 = newValue } }
  }

  // MARK: Time

  /// The time of all servers; it begins with the year 2030.
  public var now: Timestamp { self.site.clock.timestamp() }

  /// The clock of all servers, for the application's own sleeps.
  public var clock: any NodeClock { self.site.clock }

  /// Lets this much time pass, and skips the heartbeats in it.
  ///
  /// Timers fire at their own times. When the method returns, each group with a majority has a leader,
  /// and what was due is applied on all servers that reach it. If that needs an election, more time
  /// than this may have passed.
  public func advance(by duration: Duration) async throws {
    try await self.site.advance(by: duration)
  }

  /// Lets time pass, with all heartbeats, until the condition holds.
  ///
  /// - Throws: ``TestClusterError`` if it does not hold within the limit, in virtual time.
  public func wait(
    within limit: Duration = .seconds(60), file: String = #fileID, line: Int = #line,
    until condition: () async throws -> Bool
  ) async throws {
    let text = "the condition at \(file):\(line) does not hold within \(limit)"
    guard
      try await self.site.wait(within: limit, while: { try await condition() ? nil : text }) != nil
    else { return }
    throw TestClusterError(text + (self.site.failure.map { "; \($0)" } ?? ""))
  }

  /// Starts a task on the cluster's thread, so that no time passes while it can run.
  ///
  /// Child tasks of the test run there by themselves, but one from `Task.init` does not.
  public func task<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value)
    -> Task<Value, any Error>
  {
    Task(executorPreference: self.site.clock) { try await body() }
  }

  /// Lets time pass, with all heartbeats, until the task has ended, and returns its result.
  ///
  /// - Throws: The task's error; ``TestClusterError`` if it does not end within the limit.
  @discardableResult
  public func wait<Value>(
    for task: Task<Value, any Error>, within limit: Duration = .seconds(60),
    file: String = #fileID, line: Int = #line
  ) async throws -> Value {
    let result = Promise<Result<Value, any Error>>()
    Task(executorPreference: self.site.clock) { result.fulfill(await task.result) }
    let text = "the task at \(file):\(line) does not end within \(limit)"
    _ = try await self.site.wait(within: limit) { result.current == nil ? text : nil }
    guard let result = result.current else { throw TestClusterError(text) }
    return try result.get()
  }

  // MARK: Faults

  /// Ends a server as a power cut does: it hands nothing over, and loses what it has not synced.
  public func crash(_ id: NodeID) async throws { try await self.site.crash(id) }

  /// Crashes the leader or a follower, and returns its ID.
  @discardableResult
  public func crash(_ role: Role) async throws -> NodeID {
    let id = try await self.id(of: role)
    try await self.crash(id)
    return id
  }

  /// Shuts a server down in order; it throws if the server had failed.
  public func stop(_ id: NodeID) async throws { try await self.site.stop(id) }

  /// Shuts the leader or a follower down in order, and returns its ID.
  @discardableResult
  public func stop(_ role: Role) async throws -> NodeID {
    let id = try await self.id(of: role)
    try await self.stop(id)
    return id
  }

  /// Cuts a server off from all others until ``heal()``, also over restarts.
  public func isolate(_ id: NodeID) async throws {
    _ = try self.site.server(id)
    self.site.setIsolated(true, id)
  }

  /// Isolates the leader or a follower, and returns its ID.
  @discardableResult
  public func isolate(_ role: Role) async throws -> NodeID {
    let id = try await self.id(of: role)
    try await self.isolate(id)
    return id
  }

  /// Ends all isolations, and waits until the servers have caught up if they have a majority.
  public func heal() async throws {
    for id in self.ids { self.site.setIsolated(false, id) }
    try await self.site.recover()
  }

  /// Starts a server that was crashed or stopped, and waits until it has caught up if it can.
  public func restart(_ id: NodeID) async throws {
    try await self.site.start(id)
    try await self.site.recover()
  }

  /// Crashes a server if it runs, and restarts it with an empty disk.
  public func empty(_ id: NodeID) async throws {
    if try self.site.server(id).running != nil { try await self.crash(id) }
    try self.site.erase(id)
    try await self.restart(id)
  }

  /// Starts a further server, waits until it has joined if it can, and returns its ID.
  @discardableResult
  public func add() async throws -> NodeID {
    let id = NodeID(UInt64(self.ids.count + 1))
    try await self.site.start(id, with: self.program)
    try await self.site.recover()
    return id
  }

  /// Stops a server if it runs, and starts it with another program from now on.
  func upgrade<New>(_ id: NodeID, running program: @escaping Site.Program) async throws
    -> TestCluster<New>
  {
    if try self.site.server(id).running != nil {
      // The new build must read the snapshots of the former one on some servers, and its log on others.
      try await id.rawValue.isMultiple(of: 2) ? self.stopWithoutSnapshot(id) : self.stop(id)
    }
    try await self.site.start(id, with: program)
    try await self.site.recover()
    return TestCluster<New>(site: self.site, program: program)
  }
}
