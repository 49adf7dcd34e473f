import RaftConcurrency
import RaftCoordination
import RaftService
import RaftTesting
import Testing

@testable import raft_freeze

/// A replica whose effects and timers a restore can hold.
private protocol Resumable {
  func resumeEffects(queue: String?, within limit: Duration) async throws(ClusterError)
}

extension RaftServer: Resumable where Machine: RaftApplication {}

/// Lets the timers, effects and leases that a release has left come to their ends, and checks how they end.
///
/// A report cannot show an interval, a retry policy or a completion, so they are judged by what they do.
struct PendingWork<Kind: Journal, Holder: TestedHolder<Kind.Machine>> {
  /// One call of the handler of effects.
  private struct Attempt: Sendable {
    var id: String
    var effect: String
    var time: Timestamp
  }

  let reopened: ReopenedCluster<Kind, Holder>

  private var cluster: TestCluster<Holder> { self.reopened.cluster }
  private var release: Release { self.reopened.release }
  /// The rounds that have asked for timers and effects.
  private var rounds: [Round] { self.release.hasOperations ? self.reopened.expected.rounds : [] }

  /// Changes the cluster beyond its report, so it must be the last step of a test.
  func finish() async throws {
    let attempts: [Attempt] = try await self.passTime()
    let pending: [ReplicaReport.Effect] = self.reopened.expected.replicas.values.flatMap(\.effects)
    #expect(attempts.allSatisfy { attempt in pending.contains { $0.id == attempt.id } })
    for group in Holder.groups {
      let replica = try await self.cluster[1].replica(of: group)
      let old: ReplicaReport = try self.reopened.report(of: group)
      let new = try await ReplicaReport(of: Kind.self, at: replica)
      try self.checkLines(from: old.contents.lines, to: new.contents.lines)
      self.checkEvents(from: old.events, to: new.events)
      try self.checkEffects(of: old, attempts: attempts)
      #expect(new.effects == old.effects.filter(Self.isDeadLetter))
      for (lock, former) in old.locks {
        #expect(try await replica.withLock(lock, within: .zero) { $0.token } > former)
      }
    }
  }

  /// Cancels the spare timers and effects, and runs handlers for two and a half intervals of the timers.
  ///
  /// Only the reminders still fail.
  private func passTime() async throws -> [Attempt] {
    let attempts = Guarded<[Attempt]>([])
    var handlers: [Task<Void, any Error>] = []
    defer { for handler in handlers { handler.cancel() } }
    for group in Holder.groups {
      let replicas = try await self.cluster.replicas(of: group)
      for round in self.rounds {
        try await Kind.write(Entry(round.rawValue, .cancellation), key: nil, at: replicas[0])
      }
      if self.reopened.isRestored, let application = replicas[0] as? any Resumable {
        try await application.resumeEffects(queue: nil, within: .seconds(10))
      }
      for actions in replicas.compactMap({ $0 as? any Actions }) {
        let handler = self.cluster.task { [cluster] in
          try await actions.perform { effect, id in
            let attempt = Attempt(id: id, effect: effect, time: cluster.now)
            attempts.withLock { $0.append(attempt) }
            if effect.hasSuffix("reminder fails") { throw Rejection() }
          }
        }
        handlers.append(handler)
      }
    }
    try await self.cluster.advance(by: Round.timerDelay * 2.5)
    return attempts.withLock { $0 }
  }

  /// The timers of a round that must fire, each with the delays of its runs after the round's plan.
  private func timers(of round: Round) -> [(name: String, delays: [Duration])] {
    var timers = [
      ("\(round) timer", [Round.timerDelay]), ("\(round) named timer", [Round.timerDelay]),
    ]
    if self.release.hasOptions {
      timers.append(("\(round) recurring timer", [Round.timerDelay, Round.timerDelay * 2]))
    }
    return timers
  }

  /// The new lines are those of the cancellations, of the timers at their times, and of the completions.
  private func checkLines(from old: [Line], to new: [Line]) throws {
    #expect(new.starts(with: old))
    let added: ArraySlice<Line> = new.dropFirst(old.count)
    var expected: [[String]] = []
    for round in self.rounds {
      expected.append([round.rawValue, ""])
      let plan = try #require(old.first { $0.name == round.rawValue })
      for (name, delays) in self.timers(of: round) {
        expected += delays.map { _ in [name, ""] }
        for (line, delay) in zip(added.filter { $0.name == name }, delays) {
          let lateness = Duration.nanoseconds(line.time - plan.time) - delay
          #expect(lateness >= .zero && lateness < .seconds(10), "\(name)")
        }
      }
      guard self.release.hasOptions else { continue }
      expected += [["\(round) payment", "receipt"], ["\(round) reminder", "failed"]]
    }
    let found: [[String]] = added.map { [$0.name, $0.remark] }
    #expect(found.sorted { $0[0] < $1[0] } == expected.sorted { $0[0] < $1[0] })
  }

  private func checkEvents(from old: [String], to new: [String]) {
    #expect(new.starts(with: old))
    // Each begins with its position.
    let added: [String] = new.dropFirst(old.count).map { String($0.drop { $0 != " " }.dropFirst()) }
    let expected: [String] = self.rounds.flatMap(self.timers).flatMap { name, delays in
      delays.map { _ in "\(name) has fired" }
    }
    #expect(added.sorted() == expected.sorted())
  }

  /// Each effect gets the attempts that it had left, under its old ID and in the order of its queue.
  private func checkEffects(of old: ReplicaReport, attempts: [Attempt]) throws {
    var times: [String: [Timestamp]] = [:]
    for effect in old.effects {
      let (text, own) = (try #require(effect.text), attempts.filter { $0.id == effect.id })
      let hasEnded: Bool = Self.isDeadLetter(effect) || text.hasSuffix("spare effect fails")
      let count: Int = hasEnded ? 0 : text.hasSuffix("reminder fails") ? 2 : 1
      #expect(own.map(\.effect) == Array(repeating: text, count: count))
      times[text] = own.map(\.time)
    }
    for round in self.rounds where self.release.hasOptions {
      let reminders: [Timestamp] = try #require(times["\(round) reminder fails"])
      let (first, last) = try (#require(reminders.first), #require(reminders.last))
      let plan = try #require(old.contents.lines.first { $0.name == round.rawValue })
      let start = Timestamp(nanoseconds: UInt64(plan.time))
      // A retry delay gets up to a quarter more.
      #expect((Round.firstRetryDelay..<Round.firstRetryDelay * 1.3).contains(first - start))
      #expect((Round.secondRetryDelay..<Round.secondRetryDelay * 1.3).contains(last - first))
      #expect(try #require(times["\(round) follow-up waits"]?.first) >= last)
    }
  }

  private static func isDeadLetter(_ effect: ReplicaReport.Effect) -> Bool {
    effect.text?.hasSuffix("dead letter fails") == true
  }
}
