#if ServiceLifecycle
public import Raft
import RaftCluster
import RaftConcurrency
public import ServiceLifecycle

/// A service that runs on the leader alone, and moves with the leadership.
///
/// ```swift
/// let cleaner = LeaderService(on: server.node) { leadership in
///   for await _ in timer { try await leadership.write(.removeExpired) }
/// }
/// let group = ServiceGroup(services: [server, cleaner], logger: logger)
/// ```
///
/// The work begins when this node leads, and is cancelled when it leads no longer. It never
/// overlaps itself on one node: a new leadership waits until the work of the one before has
/// returned, so the work must respond to cancellation.
///
/// | the work | then |
/// |---|---|
/// | returns | it rests until the next leadership |
/// | throws a `ClusterError`, `WriteError` or `ReadError` that says that the node does not serve now, for instance while it hands over | it begins again when the node serves, unless the leadership ends |
/// | throws another error | ``run()`` throws it, which ends the service group |
///
/// **Fencing.** Another node may already lead, and do the same work, while this one does not know
/// it yet. What must not happen twice has to go through `Leadership.write(_:)` of the handle that
/// the work gets: the write is rejected if the leadership is over. For an effect outside of the
/// cluster, first write that you are about to cause it, and cause it only if the response allows
/// it.
///
/// In a service group, put it behind the server: groups end their last service first, so the work
/// ends before the leadership is handed over.
public struct LeaderService<Machine: StateMachine>: Service {
  /// The work of one leadership.
  public typealias Work = @Sendable (RaftNode<Machine>.Leadership) async throws -> Void

  private let node: RaftNode<Machine>
  private let work: Work

  /// Work that is cancelled when the leadership ends or the service group shuts down gracefully.
  ///
  /// - Parameters:
  ///   - node: The node whose leadership counts.
  ///   - work: The work; requests to its handle are rejected when the leadership has ended.
  public init(on node: RaftNode<Machine>, _ work: @escaping Work) {
    self.node = node
    self.work = { leadership in
      do {
        try await cancelWhenGracefulShutdown { try await work(leadership) }
      } catch {
        // Errors after a cancellation are only a consequence of it.
        guard Task.isShuttingDownGracefully else { throw error }
      }
    }
  }

  /// Another service, made anew for each leadership.
  ///
  /// It is cancelled when the leadership ends. When the service group shuts down gracefully, so
  /// does the service.
  ///
  /// - Parameters:
  ///   - node: The node whose leadership counts.
  ///   - service: An expression that makes the service; evaluated at the beginning of each
  ///     leadership.
  public init(
    on node: RaftNode<Machine>,
    running service: @autoclosure @escaping @Sendable () throws -> any Service
  ) {
    self.node = node
    self.work = { _ in try await service().run() }
  }

  /// Does the work under each leadership of the node, until the service group shuts down gracefully
  /// or the task is cancelled.
  ///
  /// - Throws: The error that the work throws, unless it was cancelled.
  public func run() async throws {
    let shift = Shift()
    try await withGracefulShutdownHandler {
      try await withThrowingTaskGroup(of: Bool.self) { group in
        group.addTask {
          try await self.node.whileLeading { leadership in
            guard shift.begin() else { return }
            defer { shift.end() }
            try await self.serve(leadership)
          }
          return false
        }
        group.addTask {
          await shift.isOver()
          return true
        }
        // If the node has stopped, it is still up to the group when this service ends: one that
        // ends by itself counts as a failure.
        while let isOver = try await group.next(), !isOver {}
        group.cancelAll()
        try await group.waitForAll()
      }
    } onGracefulShutdown: {
      shift.close()
    }
  }

  /// Does the work; begins it again after the node did not serve for a while.
  private func serve(_ leadership: RaftNode<Machine>.Leadership) async throws {
    while !Task.isCancelled, !Task.isShuttingDownGracefully {
      do {
        return try await self.work(leadership)
      } catch {
        guard isTransient(error) else { throw error }
        // The quorum may never come back, and the server stops only after this service.
        await cancelWhenGracefulShutdown {
          if error is ClusterError {
            self.node.log(.warning, "the leader's work begins again", ["reason": error])
            await self.node.clock.sleep(for: .seconds(1))
          }
          _ = await self.node.metricsUpdates.first {
            $0.state == .leader && $0.hasQuorumContact && $0.transferTarget == nil
          }
        }
      }
    }
  }
}

/// Whether a node has rejected a request because it does not serve now.
private func isTransient(_ error: any Error) -> Bool {
  switch error {
  case WriteError.notLeader, WriteError.noQuorum, WriteError.transferring,
    WriteError.outcomeUnknown,
    WriteError.stopped, ReadError.notLeader, ReadError.noQuorum, ReadError.stopped:
    true
  case let error as ClusterError: error.kind == .unavailable || error.kind == .outcomeUnknown
  default: false
  }
}

/// Lets work that has begun end by itself, and no more begin, after a graceful shutdown.
private final class Shift: Sendable {
  private struct State {
    var isAtWork = false
    var isClosed = false
  }

  private let state = Guarded(State())
  private let (over, finish) = AsyncStream.makeStream(of: Never.self)

  /// Whether the work may begin.
  func begin() -> Bool {
    self.state.withLock { state in
      state.isAtWork = !state.isClosed
      return state.isAtWork
    }
  }

  func end() {
    self.change { $0.isAtWork = false }
  }

  func close() {
    self.change { $0.isClosed = true }
  }

  private func change(_ body: (inout State) -> Void) {
    let isOver = self.state.withLock { state in
      body(&state)
      return state.isClosed && !state.isAtWork
    }
    if isOver { self.finish.finish() }
  }

  /// Waits until the shift is closed and no work goes on, or the task is cancelled.
  func isOver() async {
    for await _ in self.over {}
  }
}
#endif
