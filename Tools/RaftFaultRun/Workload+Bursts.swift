import RaftConcurrency
import RaftService

/// Concurrent queries of one client around a write of another caller.
///
/// A client sends concurrent queries in batches, and each batch has one confirmation. That is wrong for a query that
/// was called after the confirmation began, but it shows only if a write was acknowledged in between. So waves of
/// queries leave before and during a write, and the last one at its acknowledgment. One query is in every wave, so
/// that an equal one may be in flight.
struct QueryBurst {
  /// Queries that are called at the same time, and so can share a batch.
  struct Wave {
    /// The time until the next wave.
    let pause: Duration
    let probes: [Probe]
  }

  let waves: [Wave]
  /// The time from the first wave to the call of the write.
  let writeDelay: Duration
  let afterWrite: [Probe]

  /// - Parameter first: The number of an entry that was acknowledged.
  init(from first: Int, _ random: inout SeededGenerator) {
    var label: Int = 0
    let common = Probe(first: first, label: label, form: .plain)
    func drawProbes(_ random: inout SeededGenerator) -> [Probe] {
      var probes: [Probe] = []
      for _ in 0..<random.draw(0...2) {
        label += 1
        let form: Probe.Form =
          switch random.draw(1...16) {
          case 1: .large
          case 2...5: .failing
          default: .plain
          }
        let isEqual: Bool = random.happens(oneIn: 5)
        probes.append(isEqual ? common : Probe(first: first, label: label, form: form))
      }
      probes.insert(common, at: random.draw(0...probes.count))
      return probes
    }
    self.waves = (0..<random.draw(1...3)).map { _ in
      Wave(pause: random.time(upTo: 15), probes: drawProbes(&random))
    }
    self.writeDelay = random.time(upTo: 25)
    self.afterWrite = drawProbes(&random)
  }
}

extension Workload {
  /// Makes a ``QueryBurst`` in one of so many calls if the run has clients, and else an ordinary request.
  func request(_ access: Access, burstingOneIn count: Int) async {
    guard self.plan.uses(.clients), self.draw({ $0.happens(oneIn: count) }) else {
      return await self.request(access)
    }
    let first: Int = self.history.withLock { $0.highestSeen }
    let burst: QueryBurst = self.draw { QueryBurst(from: first, &$0) }
    await withDiscardingTaskGroup { group in
      group.addTask {
        await access.clock.sleep(for: burst.writeDelay)
        await self.write(self.nextEntry()) {
          try await access.replica().write($0, within: .seconds(5))
        }
        await self.read(burst.afterWrite, access)
      }
      for wave in burst.waves {
        group.addTask { await self.read(wave.probes, access) }
        await access.clock.sleep(for: wave.pause)
      }
    }
  }

  /// How many probes of each form have had an outcome, as in "9 plain, 2 failing, 1 large".
  var probeSummary: String {
    let counts: [Probe.Form: Int] = self.state.withLock { $0.probeCounts }
    return Probe.Form.allCases.map { "\(counts[$0] ?? 0) \($0)" }.joined(separator: ", ")
  }

  private func read(_ probes: [Probe], _ access: Access) async {
    await withDiscardingTaskGroup { group in
      for probe in probes { group.addTask { await self.read(probe, access) } }
    }
  }

  private func read(_ probe: Probe, _ access: Access) async {
    let seen: Int = self.history.withLock { $0.highestSeen }
    let start: Instant = access.clock.now()
    let outcome: Result<Probe.Reading, Probe.Failure>
    do {
      outcome = .success(try await Machine.reading(of: probe, by: access.client))
    } catch let failure as Probe.Failure {
      outcome = .failure(failure)
    } catch {
      return self.check(readError: error, isOfClient: true, after: access.clock.now() - start)
    }
    self.history.withLock { $0.receive(outcome, of: probe, calledAfter: seen) }
    self.state.withLock { $0.probeCounts[probe.form, default: 0] += 1 }
  }
}
