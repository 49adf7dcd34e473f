import Raft
import RaftCluster

/// Subscribers that read events at one server after another.
final class Subscribers: @unchecked Sendable {
  private let cluster: NodeCluster
  private let record: ClusterRecord
  private let model: ApplicationModel
  /// For each subscriber, how many events it has passed, and the position of the last one.
  private var cursors = [(count: Int, position: EventPosition)](repeating: (0, .start), count: 2)

  private var world: NodeWorld { self.cluster.world }

  /// Returns `nil` in a run without events.
  init?(_ cluster: NodeCluster, _ record: ClusterRecord) {
    guard let model = cluster.world.application else { return nil }
    (self.cluster, self.record, self.model) = (cluster, record, model)
  }

  /// The event that a subscriber has not got yet; `nil` if all have got all.
  var outstanding: String? {
    self.cursors.first { $0.count < self.model.events.count }.map { "event \($0.count + 1)" }
  }

  /// Runs until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      for subscriber in self.cursors.indices { group.addTask { await self.run(subscriber) } }
    }
  }

  private func run(_ subscriber: Int) async {
    var former: NodeID?
    while !Task.isCancelled {
      await self.world.doze(upTo: 200)
      guard let host = self.world.pick(self.cluster.running), let server = host.process?.server
      else { continue }
      let isResuming = self.cursors[subscriber].count > 0 && former != host.id
      await withTaskGroup(of: Int.self) { group in
        group.addTask { await self.read(subscriber, at: server.replica.application) }
        group.addTask {
          // In a healed cluster it stays, so that a server which fails to wake it is noticed.
          repeat {
            await self.world.doze(upTo: 1500)
          } while !Task.isCancelled
            && !self.world.isChaotic && !self.record.isRemoved(host)
          return 0
        }
        var count = await group.next() ?? 0
        group.cancelAll()
        count += await group.next() ?? 0
        guard count > 0 else { return }
        former = host.id
        if isResuming { self.world.coverage.subscribersResumed += 1 }
      }
    }
  }

  /// Reads until an error or a cancellation, and returns the number of events.
  private func read(_ subscriber: Int, at server: ApplicationRunner<SimulatedMachine>) async -> Int
  {
    let (first, position) = self.cursors[subscriber]
    let events = EventSequence<UInt64>(after: position) { position throws(ClusterError) in
      try await server.events(after: position)
    }
    var (iterator, count) = (events.makeAsyncIterator(), first)
    do throws(ClusterError) {
      while let (event, position) = try await iterator.next() {
        self.model.noteDelivered(event, at: position, after: count)
        count += 1
        self.cursors[subscriber] = (count, position)
        if self.world.isChaotic, self.world.happens(50) { await self.world.doze(upTo: 500) }
      }
      if !Task.isCancelled { self.world.fail(.invariant, "events end without an error") }
    } catch {
      switch error.kind {
      case .unavailable: break
      case .eventsLost:
        self.model.noteLost(after: count, error)
        await self.skipAhead(subscriber, at: server)
      default: self.world.fail(.clientOracle, "a subscriber fails: \(error)")
      }
    }
    return count - first
  }

  private func skipAhead(_ subscriber: Int, at server: ApplicationRunner<SimulatedMachine>) async {
    let committed = self.model.events.count
    guard let position = try? await server.eventPosition(within: .seconds(1)) else { return }
    let count = Int(position.stamp.number)
    guard (committed...self.model.events.count).contains(count) else {
      return self.world.fail(.linearizability, "\(position) is not the last of \(committed) events")
    }
    self.model.note(position, after: count)
    self.cursors[subscriber] = (count, position)
  }
}

extension NodeWorld {
  /// Sleeps for a random number of milliseconds, or until the task is cancelled.
  fileprivate func doze(upTo limit: Int64) async {
    await self.executor.sleep(until: self.now + self.draw(0...limit * milliseconds))
  }

  /// Performs the side effects at one process, with a handler that sometimes fails or hangs.
  func performEffects(at server: ApplicationRunner<SimulatedMachine>, of process: NodeProcess) async
  {
    let (concurrency, timeout) = (self.pick([1, 3, 16]) ?? 1, Duration.milliseconds(300))
    do {
      try await server.performEffects(
        concurrency: concurrency, timeout: timeout, returnsValues: false, isStopping: false
      ) { (effect: UInt64, id, _) in
        try await self.perform(effect, id: id, in: process)
        return nil
      }
    } catch {
      self.fail(.soundCommands, "node \(process.host.id) performs no side effects: \(error)")
    }
  }

  private func perform(_ effect: UInt64, id: String, in process: NodeProcess) async throws {
    guard let model = self.application, !process.isDead else { throw CancellationError() }
    self.note(.input, process.host.id, "performs (\(effect) as \(id))")
    model.noteAttempt(of: effect, id: id)
    // The pause before a retry doubles, and must stay below the deadline of the recovery.
    let isFaulty = self.isChaotic && model.failures[effect, default: 0] < 3 && self.happens(200)
    if isFaulty { model.failures[effect, default: 0] += 1 }
    switch isFaulty ? self.draw(1...4) : 0 {
    case 0: await self.doze(upTo: 20)
    case 1: throw SimulatedMachine.Failure()
    case 2:
      await self.executor.sleep(until: self.now + 3_600_000 * milliseconds)
      throw CancellationError()
    case 3:
      // It ignores its cancellation, and succeeds late.
      await self.sleep(for: self.draw(0...600 * milliseconds))
    default:
      // The receiver's response is lost.
      model.notePerformed(effect)
      throw SimulatedMachine.Failure()
    }
    guard !process.isDead else { throw CancellationError() }
    model.notePerformed(effect)
  }
}
