import Raft
import RaftConcurrency

/// Takes the writes of a leader whose machine has changes, and has a ``ChangeSequencer`` turn them into
/// entries on the machine's thread.
///
/// Each proposal has a task that waits for its outcome, so several are in flight, and an idle replica has
/// no task.
final class ChangePipeline<Machine: StateMachine>: Sendable {
  let store: any ChangeStore
  private let node: RaftNode<Machine>
  private let queue: ChangeQueue
  private let sequencer: ChangeSequencer
  private let executor: (any TaskExecutor)?

  /// Keeps the node, which holds this, from holding the pipeline.
  private final class Diversion: CommandDiversion, @unchecked Sendable {
    let queue: ChangeQueue
    let store: any ChangeStore
    weak var pipeline: ChangePipeline?

    init(_ pipeline: ChangePipeline) {
      (self.queue, self.store, self.pipeline) = (pipeline.queue, pipeline.store, pipeline)
    }

    var isActive: Bool { !self.store.status.takesCommands }
    var isOccupied: Bool { self.queue.hasUnfinished }

    func divert(
      _ commands: [[UInt8]], version: Int, as leadership: LeaderID,
      completion: @escaping @Sendable (Result<AppliedCommands, WriteError>) -> Void
    ) -> WriteError? {
      var job = ChangeJob(.commands(.init(commands)), version: version, as: leadership, completion)
      let status = self.store.status
      job.mayCopyBase = status.baseVersion == 1 || status.hasMigrations
      guard status.hasMigrations, let pipeline, !pipeline.node.allowsEnvelopes else {
        defer { self.pipeline?.wake() }
        return self.queue.add(job)
      }
      // It is the first write of the cluster, and the base needs envelopes.
      Task.detached(executorPreference: pipeline.executor) { [job] in
        do throws(WriteError) {
          guard try await pipeline.node.allowEnvelopes(as: leadership).isEmpty else {
            throw .noQuorum
          }
          if let rejection = pipeline.queue.add(job) { throw rejection }
          pipeline.wake()
        } catch {
          completion(.failure(error))
        }
      }
      return nil
    }
  }

  /// Creates it before the node runs.
  init(
    _ node: RaftNode<Machine>, _ store: any ChangeStore, _ applier: EnvelopeApplier,
    keyMargin: Duration, on executor: (any TaskExecutor)?
  ) {
    (self.node, self.store, self.executor) = (node, store, executor)
    let pendingBytesMax = node.configuration.pendingBytesMax
    self.queue = ChangeQueue(bytesMax: pendingBytesMax, clock: node.clock)
    self.sequencer = ChangeSequencer(
      self.queue, store, applier, claim: DiskClaim(on: node.disk),
      partBytes: max(1, min(1 << 18, node.entryBytesMax / 8, pendingBytesMax / 32)),
      makeThreads: node.makeCommandThreads)
    applier.changes = (store, self.sequencer)
    self.sequencer.wake = { [weak self] in self?.wake() }
    self.sequencer.evaluator.reserveSize = node.disk.reserveSize
    self.sequencer.evaluator.keyMargin = keyMargin
    self.sequencer.room = { [weak self] in self?.node.room ?? .zero }
    self.sequencer.evaluator.onQuota = { [weak self] in self?.node.noteFailedWrite(.quota, $0) }
    self.sequencer.timing = { [weak self, clock = node.clock] work in
      let start = clock.now()
      work()
      self?.node.noteRun(since: start)
    }
    node.divertCommands(to: Diversion(self))
  }

  /// Does a job, and waits until it is applied here.
  ///
  /// - Parameter mayCopyBase: Whether all members are known to apply changes.
  @discardableResult
  func perform(
    _ work: ChangeJob.Work, version: Int, as leadership: LeaderID, forwarders: [NodeID] = [],
    until deadline: Instant = .distantFuture, mayCopyBase: Bool
  ) async throws(WriteError) -> AppliedCommands {
    let reply = Promise<Result<AppliedCommands, WriteError>>()
    var job = ChangeJob(work, version: version, as: leadership) { reply.fulfill($0) }
    (job.forwarders, job.mayCopyBase) = (forwarders, mayCopyBase)
    job.deadline = deadline
    if let rejection = self.queue.add(job) { throw rejection }
    self.wake()
    return try await reply.wait().get()
  }

  /// Whether a long command runs, or the parts of a large change are being proposed.
  var isOccupied: Bool { self.queue.hasUnfinished }

  /// Rejects the jobs that wait for a leadership that has ended.
  func noteLeadershipChange() { if self.queue.first != nil || self.isOccupied { self.wake() } }

  /// Fails all present and future jobs.
  func close() {
    self.queue.close(.stopped(self.node.metrics.failure ?? .shutdown))
    self.sequencer.claim.close()
  }

  /// Lets the sequencer look at the queue again, unless it is about to.
  func wake() {
    guard self.queue.requestTurn() else { return }
    Task.detached(executorPreference: self.executor) { await self.propose() }
  }

  private func propose() async {
    let (node, sequencer) = (self.node, self.sequencer)
    do throws(WriteError) {
      let outcome = try await node.append {
        let time = node.certainClusterTime
        return sequencer.prepare(
          after: $0, as: node.metrics.leadership, at: time ?? node.clusterTime,
          isInDoubt: time == nil)
      }
      guard let (proposal, result) = outcome, proposal.finish(with: result, self.queue) else {
        return
      }
      self.wake()
    } catch {
      self.close()
    }
  }
}
