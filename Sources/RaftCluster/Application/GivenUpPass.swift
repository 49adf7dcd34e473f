import Raft
import RaftCollections
import RaftConcurrency
import RaftCoordination
import RaftSessions

/// A cursor over the given-up side effects (dead letters), which retries or removes the selected
/// ones.
///
/// The pass visits effects in the order of their requests, and a retry does not change that order.
/// So it visits each effect once, even one that is given up again at once, and an ordered queue
/// gets its oldest effect back first. It ignores effects that are requested after it has begun, so
/// it always ends.
///
/// A pass runs in slices of about a second. This value is the only state between slices, so no
/// server has to remember a pass, and any replica can continue it.
package struct GivenUpPass: Hashable, Sendable, Codable {
  /// What the pass does to each selected effect.
  package enum Change: Hashable, Sendable, Codable {
    case retry, removal
  }

  package let change: Change
  package let selection: EffectSelection
  /// The sequence number from which the pass continues.
  fileprivate var next: UInt64 = 0
  /// The highest sequence number that the pass visits; `nil` until its first batch fixes that.
  fileprivate var last: UInt64?
  /// The hashed names of the queues that stayed nearly full.
  ///
  /// The pass skips their remaining effects, so that it can reach those of other queues.
  fileprivate var skippedQueues: Set<UInt64> = []
  /// The error for the first skipped queue, with which the pass ends.
  fileprivate var shortfall: ClusterError?

  package init(_ change: Change, queue: String?, name: String?) {
    self.change = change
    self.selection = EffectSelection(queue: queue, name: name, isOnlyGivenUp: true)
  }

  /// The result of one slice of a pass.
  package struct Slice: Hashable, Sendable, Codable {
    /// How many effects the slice retried or removed; after an unknown outcome, there may be more.
    package var count: Int = 0
    /// The pass with which to continue; `nil` if it is complete or has failed.
    package var rest: GivenUpPass?
    package var failure: ClusterError?

    package init(rest: GivenUpPass) { self.rest = rest }
  }

  /// The writes that a pass submits together.
  fileprivate struct Batch {
    var envelopes: [WriteEnvelope] = []
    /// The pass with which to continue after these writes; `nil` if they are the last.
    var rest: GivenUpPass?
    /// Why the next effect cannot be retried yet.
    var obstacle: Obstacle?
  }

  /// A limit that is nearly reached, so that no further effect may be retried for now.
  fileprivate enum Obstacle {
    case backlog
    case queue(String)

    var error: ClusterError {
      let subject: String =
        switch self {
        case .backlog: "the backlog of effects"
        case .queue(let name): "the queue '\(String(name.unicodeScalars.prefix(100)))'"
        }
      return ClusterError(
        .overloaded, "\(subject) stays nearly full: retry the rest when pending effects are done")
    }
  }

  private static func hash(ofQueue name: String) -> UInt64 {
    Array(name.utf8).withUnsafeBytes(Fingerprint.of)
  }

  /// Skips the remaining effects of a queue that stays nearly full; throws if the backlog does.
  fileprivate mutating func avoid(_ obstacle: Obstacle) throws(ClusterError) {
    guard case .queue(let name) = obstacle else { throw obstacle.error }
    self.skippedQueues.insert(Self.hash(ofQueue: name))
    self.shortfall = self.shortfall ?? obstacle.error
  }

  /// Chooses the next `countMax` effects at most, and stops early at one that has an obstacle.
  fileprivate func nextBatch(of countMax: Int, in state: ApplicationState, backlogMax: Int) -> Batch
  {
    var batch = Batch()
    let last: UInt64 = self.last ?? state.lastNumber
    var retried: ApplicationState = state
    for (order, stamp) in state.pending.byOrder.elements(from: self.next) {
      guard order <= last else { break }
      guard let effect = state.effects[stamp], effect.phase == .givenUp,
        self.selection.includes(effect)
      else { continue }
      if self.change == .retry {
        if let queue = effect.options?.queue, self.skippedQueues.contains(Self.hash(ofQueue: queue))
        {
          continue
        }
        batch.obstacle = Self.obstacle(toRetrying: effect, in: retried, backlogMax: backlogMax)
      }
      guard batch.obstacle == nil, batch.envelopes.count < countMax else {
        batch.rest = self
        batch.rest?.next = order
        batch.rest?.last = last
        break
      }
      switch self.change {
      case .retry:
        _ = retried.retry(stamp, at: .epoch)
        batch.envelopes.append(WriteEnvelope(.application(.retry(stamp))))
      case .removal:
        batch.envelopes.append(EffectReport(removing: effect, as: stamp).envelope)
      }
    }
    return batch
  }

  /// Returns what keeps an effect from being retried now, if anything.
  ///
  /// Retries leave a quarter of the backlog free for new effects. In a queue with a capacity, they
  /// also leave a quarter of that capacity and of the queue's share. Otherwise new operations would
  /// be rejected, or their effects given up, until the retried effects are done.
  private static func obstacle(
    toRetrying effect: SideEffect, in state: ApplicationState, backlogMax: Int
  ) -> Obstacle? {
    func isNearlyFull(_ count: Int, of limit: Int) -> Bool { count >= max(limit / 4 * 3, 1) }
    let tried: Int = state.pending.backlog.total + state.unconfirmed.effectLoad
    if isNearlyFull(tried / ApplicationState.loadUnit, of: backlogMax) { return .backlog }
    guard let options = effect.options, let queue = options.queue, options.capacity < .max,
      isNearlyFull(state.pending.queues[Text(queue)] ?? 0, of: Int(options.capacity))
        || state.pending.backlog.exceedsShare(queue, of: state.pending.backlogMax / 4 * 3)
    else { return nil }
    return .queue(queue)
  }
}

/// Adapts the size of a pass's batches, so that the writes after a batch do not wait long.
///
/// The size doubles after a fast batch, and halves after a slow one.
private struct BatchSize {
  private static let countMin: Int = 32
  /// By how much a batch may exceed the fastest one before it counts as slow.
  ///
  /// The fastest batch approximates the fixed latency of the network and the disk.
  private static let delayMax: Duration = .milliseconds(50)

  private let countMax: Int
  private(set) var count: Int
  private var quickest: Duration?

  init(upTo countMax: Int) {
    self.countMax = countMax
    self.count = min(Self.countMin, countMax)
  }

  /// Adjusts the size, given how long the last batch took.
  mutating func adapt(to duration: Duration) {
    let quickest: Duration = min(self.quickest ?? duration, duration)
    let count: Int = duration - quickest > Self.delayMax ? self.count / 2 : self.count * 2
    self.quickest = quickest
    self.count = min(max(count, Self.countMin), self.countMax)
  }
}

extension ApplicationRunner {
  /// Runs a pass to its end, and returns how many effects it retried or removed.
  ///
  /// The time limit applies to each slice separately.
  package func complete(_ pass: GivenUpPass, within limit: Duration) async throws(ClusterError)
    -> Int
  {
    var count: Int = 0
    var rest: GivenUpPass? = pass
    while let pass = rest {
      let slice: GivenUpPass.Slice = await self.advance(pass, within: limit)
      count += slice.count
      rest = slice.rest
      guard let failure = slice.failure else { continue }
      guard count > 0 else { throw failure }
      let done: String = pass.change == .retry ? "retried" : "removed"
      throw ClusterError(.outcomeUnknown, "\(failure.message); effects \(done) so far: \(count)")
    }
    return count
  }

  /// Runs one slice of a pass: one batch after another, for about a second.
  ///
  /// If it can write nothing within the limit, it skips the queue that is in the way, or else
  /// fails.
  package func advance(_ pass: GivenUpPass, within limit: Duration) async -> GivenUpPass.Slice {
    let clock: any NodeClock = self.node.clock
    let deadline: Deadline = clock.deadline(in: limit)
    let end: Deadline = clock.deadline(in: min(limit / 2, .seconds(1)))
    var slice = GivenUpPass.Slice(rest: pass)
    var size = BatchSize(upTo: self.batchCountMax)
    var hasWritten: Bool = false
    do throws(ClusterError) {
      let application: ApplicationService = try await self.current(within: limit)
      while let pass = slice.rest, !hasWritten || !end.isOver {
        let batch: GivenUpPass.Batch = pass.nextBatch(
          of: size.count, in: application.read { $0 },
          backlogMax: application.limits.effectCountMax)
        slice.rest = batch.rest
        if !batch.envelopes.isEmpty {
          let start: Instant = clock.now()
          slice.count += try await self.write(
            batch, of: pass.change, to: application, until: deadline.allowing(.seconds(1)))
          size.adapt(to: clock.now() - start)
          hasWritten = true
        }
        guard let obstacle = batch.obstacle else { continue }
        guard await !deadline.pause(for: Outbox.tick) else { continue }
        guard !Task.isCancelled else { throw ClusterError(.overloaded, "the task was cancelled") }
        if !hasWritten { try slice.rest?.avoid(obstacle) }
        break
      }
      if slice.rest == nil { slice.failure = pass.shortfall }
    } catch {
      slice.rest = nil
      slice.failure = error
    }
    return slice
  }

  /// Writes a batch, and returns how many of its entries had an effect.
  private func write(
    _ batch: GivenUpPass.Batch, of change: GivenUpPass.Change, to application: ApplicationService,
    until deadline: Deadline
  ) async throws(ClusterError) -> Int {
    if let error = await self.forwarding.olderReleaseError() { throw error }
    if change == .retry { try self.requireApplicationEntries(in: application) }
    let results: [Bool] = try await self.forwarding.write(
      envelopes: batch.envelopes, within: deadline.remaining)
    return results.count { $0 }
  }
}
