package import RaftConcurrency
import Synchronization

/// A node's part in a ``NodeHost``.
package final class HostedNode: Sendable {
  /// Called in the node's turn when its vote has changed, or it has paused applying.
  package typealias Observer = @Sendable (Vote, ApplyPause?) -> Void

  private struct State {
    /// The node, until it has stopped.
    var core: RaftCore?
    var endpoint: NodeEndpoint?
    var isLeader = false
    var isAwake = false
    /// When the node last became quiescent.
    var quiescentSince = Instant(nanoseconds: 0)
    var isOutsider = true
    var isAtRest = false
    var endOfRest: Promise<Void>?
    /// The bytes that count in the host's budget.
    var held = 0
    /// When the node needs its next turn, and when the earliest timer for it ends.
    var deadline = Instant.distantFuture
    var alarm = Instant.distantFuture
    var observer: Observer?
    var onStop: (@Sendable () -> Void)?
  }

  package let host: NodeHost
  package let group: UInt64
  private let state: Guarded<State>
  private let tasksEnded = Promise<Void>()
  private let isPurgeWanted = Atomic(false)

  fileprivate init<Machine>(_ node: RaftNode<Machine>, of group: UInt64, on host: NodeHost) {
    (self.host, self.group) = (host, group)
    self.state = Guarded(State(core: node.core, endpoint: NodeEndpoint(of: node)))
  }

  var core: RaftCore? { self.state.withLock { $0.core } }

  /// The endpoint that receives messages; `nil` when the node has stopped.
  package var endpoint: NodeEndpoint? { self.state.withLock { $0.endpoint } }

  /// The node's metrics; `nil` when it has stopped.
  package var metrics: Metrics? { self.core?.board.latest }

  /// The newest version of the state machine that the node supports.
  package var machineVersion: Int { Int(self.core?.machineVersion ?? 0) }

  package var isLeader: Bool { self.state.withLock { $0.isLeader } }

  package var isQuiescent: Bool { self.state.withLock { !$0.isAwake } }

  /// For how long the node has been quiescent; zero if it is not.
  package var quiescentTime: Duration {
    let now: Instant = self.host.clock.now()
    return self.state.withLock { $0.isAwake ? .zero : now - $0.quiescentSince }
  }

  /// Kept when the node is no longer quiescent with a quorum present and its log applied; `nil` if
  /// it is not so now.
  package var endOfRest: Promise<Void>? {
    self.state.withLock { state in
      if state.isAtRest, state.endOfRest == nil { state.endOfRest = Promise() }
      return state.endOfRest
    }
  }

  /// Whether the node is no member of its group, not yet or no longer, or has not read its log.
  package var isOutsider: Bool { self.state.withLock { $0.isOutsider } }

  /// Whether the node has stopped and no longer uses its machine, which may hang for longer.
  package var hasReleasedMachine: Bool { self.tasksEnded.current != nil }

  /// Sets the observer; call it before the node starts.
  package func observe(_ observer: @escaping Observer) {
    self.state.withLock { $0.observer = observer }
  }

  /// Wakes the node at once if it is quiescent.
  package func wake() { self.core?.post(.input(.woken)) }

  package func buildSnapshot() { self.core?.post(.input(.snapshotRequested)) }

  /// Purges the entries that the snapshot has too, except those that a responsive peer needs.
  ///
  /// A quiescent node stays so.
  package func purgeKeptEntries() {
    self.isPurgeWanted.store(true, ordering: .releasing)
    self.core?.post(.watched)
  }

  /// Reads the stores and starts the node, which keeps no task beside those of core and machine.
  ///
  /// It returns early if the node must be repaired first, which needs the host to run.
  ///
  /// - Parameter ended: Called when the node has stopped and its log store is closed.
  package func start(then ended: @escaping @Sendable (NodeFailure) -> Void) async {
    guard let core = self.core else { return ended(.shutdown) }
    guard let settled = core.repairer?.startSettled else { return await self.launch(core, ended) }
    Task(executorPreference: core.clock.taskExecutor) { await self.launch(core, ended) }
    await settled.wait()
  }

  private func launch(_ core: RaftCore, _ ended: @escaping @Sendable (NodeFailure) -> Void) async {
    self.host.add(self)
    let tasks = await core.launch(on: self.host.executor) ?? []
    let onStop: @Sendable () -> Void = { [tasksEnded] in
      Task.detached(executorPreference: core.clock.taskExecutor) {
        ended(await core.join(tasks))
        for task in tasks { await task.value }
        tasksEnded.fulfill(())
      }
    }
    let hasStopped = self.state.withLock { state in
      if state.core != nil { state.onStop = onStop }
      return state.core == nil
    }
    guard hasStopped else { return }
    self.host.remove(self)
    onStop()
  }

  // MARK: The core's side

  func record(_ input: Input, _ engine: inout Engine, at time: Instant) {
    self.host.recorder.withLock { $0?.record(input, &engine, of: self.group, at: time) }
  }

  func note(_ vote: Vote, isLeader: Bool, pause: ApplyPause?) {
    let observer = self.state.withLock { state in
      self.count(isLeader: isLeader, isAwake: state.isAwake, held: state.held, &state)
      return state.observer
    }
    observer?(vote, pause)
  }

  func takePurgeRequest() -> Bool {
    self.isPurgeWanted.load(ordering: .relaxed)
      && self.isPurgeWanted.exchange(false, ordering: .acquiring)
  }

  func note(isOutsider: Bool) { self.state.withLock { $0.isOutsider = isOutsider } }

  /// Notes the end of a turn, and sets a timer unless an earlier one is set.
  ///
  /// - Returns: Whether the node was awake before.
  func settle(isQuiescent: Bool, isAtRest: Bool, holding byteCount: Int, until deadline: Instant)
    -> Bool
  {
    let (wasAwake, isEarlier, endOfRest) = self.state.withLock { state in
      let wasAwake = state.isAwake
      self.count(isLeader: state.isLeader, isAwake: !isQuiescent, held: byteCount, &state)
      (state.deadline, state.isAtRest) = (deadline, isAtRest)
      let isEarlier = exchange(&state.alarm, with: min(state.alarm, deadline)) > deadline
      return (wasAwake, isEarlier, isAtRest ? nil : state.endOfRest.take())
    }
    endOfRest?.fulfill(())
    if isEarlier { self.setTimer(for: deadline) }
    return wasAwake
  }

  private func setTimer(for time: Instant) {
    self.host.run(after: max(0, self.host.clock.now().nanoseconds(to: time))) { [weak self] in
      self?.timerEnded(at: time)
    }
  }

  /// Runs a turn if the deadline has passed; if it was postponed, only sets the timer again.
  private func timerEnded(at time: Instant) {
    let deadline = self.state.withLock { state -> Instant in
      guard state.alarm == time else { return .distantFuture }
      state.alarm = state.deadline <= time ? .distantFuture : state.deadline
      return state.deadline
    }
    if deadline <= time {
      self.core?.post(.input(.elapsed))
    } else if deadline < .distantFuture {
      self.setTimer(for: deadline)
    }
  }

  func nodeStopped() {
    let former = self.state.withLock { state in
      self.count(isLeader: false, isAwake: false, held: 0, &state)
      return exchange(&state, with: State())
    }
    self.host.remove(self)
    former.endOfRest?.fulfill(())
    former.onStop?()
  }

  private func count(isLeader: Bool, isAwake: Bool, held: Int, _ state: inout State) {
    if isLeader != state.isLeader {
      self.host.leaders.wrappingAdd(isLeader ? 1 : -1, ordering: .relaxed)
    }
    if isAwake != state.isAwake {
      self.host.awake.wrappingAdd(isAwake ? 1 : -1, ordering: .relaxed)
      if !isAwake { state.quiescentSince = self.host.clock.now() }
    }
    self.host.memory.add(held - state.held)
    (state.isLeader, state.isAwake, state.held) = (isLeader, isAwake, held)
  }
}

extension RaftNode {
  /// The node's part in a host; `nil` for a node on its own.
  package var hosting: HostedNode? { self.core.hosting }

  /// Makes this node the one of a group on a host; call it before the node runs.
  package func join(_ host: NodeHost, as group: UInt64) -> HostedNode {
    let hosted = HostedNode(self, of: group, on: host)
    self.core.worker.hosting = hosted
    self.setGroup(group)
    self.core.mailbox.share(host)
    return hosted
  }
}
