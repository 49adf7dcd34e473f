import RaftConcurrency
import RaftService
import RaftTesting

// The episodes on the healthy cluster. No attempt is interrupted there, so the receiver's calls are exact.
extension Deployment {
  /// Runs the episodes that are due after so many steps.
  func runEpisodes(afterSteps count: Int) async throws {
    for episode in self.plan.episodes(afterSteps: count) {
      try await self.awaitHealth()
      self.report("episode \(episode)")
      var random: SeededGenerator = self.plan.generator(for: episode)
      switch episode {
      case .handover: try await self.handOver(&random)
      case .outcomes:
        try await self.cancelJobs(&random)
        try await self.workOffGivenUpJobs(&random)
      case .tenant: try await self.replaceTenant(&random)
      case .pause: try await self.pauseEffects(&random)
      case .slowTimers, .blockedHandlers, .flood, .carelessness, .burst, .lateRetries:
        preconditionFailure("\(episode) needs servers of its own")
      }
    }
  }

  /// Attempts that run when the leader gives up its leadership on purpose are neither aborted nor repeated.
  private func handOver(_ random: inout SeededGenerator) async throws {
    let load: Load = self.loads[0]
    let queue = Job.Queue(label: "handover", concurrency: 1)
    let jobs: [Job] = [queue, queue, nil].map {
      Job(number: load.nextJobNumber(), receiver: .slow, queue: $0)
    }
    try await self.write(jobs.map { JobRecord(kind: .ask, job: $0) }, to: load.group)
    try await self.waitForCall(of: jobs[0], at: load.receiver)
    await self.cluster.clock.sleep(for: random.time(upTo: 1600))
    let leader: RaftServer<Server.Machine> = try await self.leader(of: load.group)
    let id: NodeID = leader.member.id
    let others: [NodeID] = self.cluster.ids.filter { $0 != id }
    let host = try self.cluster[id] as? RaftHost<Server.Machine>
    let act: Int = random.draw(1...3)
    if act == 1 {
      self.report("the leader \(id) stops")
      try await self.cluster.stop(Int(id.rawValue))
    } else if act == 2, let host, others.count >= 3 {
      self.report("the group leaves its leader \(id)")
      try await host.moveGroup(load.group, to: Array(others.suffix(3)))
      // The move is complete a little before the former leader has stopped its replica.
      try await self.wait {
        host.metrics(of: load.group)?.state == .leader ? "not healthy: \(id) goes on leading" : nil
      }
    } else {
      self.report("the leader \(id) transfers its leadership")
      try await leader.transferLeadership(within: .seconds(30))
    }
    let records: [JobRecord] = try await self.waitForEnds(of: jobs, in: load.group)
    for job in jobs { try Self.requireOneSuccess(of: job, in: records, at: load.receiver) }
    try await self.awaitHealth()
  }

  /// A cancellation that keeps the completion lets a running attempt succeed, and prevents one that waits.
  private func cancelJobs(_ random: inout SeededGenerator) async throws {
    let load: Load = self.loads[0]
    let spelling: Job.Spelling = random.pick(Job.Spelling.allCases.filter { $0 != .empty })
    let queue = Job.Queue(label: "cancelled", spelling: spelling, concurrency: 1)
    let running = Job(
      number: load.nextJobNumber(), receiver: .slow, queue: queue, spelling: spelling)
    let waiting = Job(
      number: load.nextJobNumber(), receiver: .slow, queue: queue, spelling: spelling)
    try await self.write(
      [
        JobRecord(kind: .ask, job: running), JobRecord(kind: .ask, job: waiting),
        JobRecord(kind: .cancelKeepingCompletion, job: waiting),
      ], to: load.group)
    try await self.waitForCall(of: running, at: load.receiver)
    try await self.write([JobRecord(kind: .cancelKeepingCompletion, job: running)], to: load.group)
    let records: [JobRecord] = try await self.waitForEnds(of: [running, waiting], in: load.group)
    try Self.requireOneSuccess(of: running, in: records, at: load.receiver)
    guard records.outcomes(of: waiting).map(\.status) == [.cancelledBeforeAttempt] else {
      throw Violation(
        "false outcome: \(waiting) only waited, and has \(records.outcomes(of: waiting))")
    }
  }

  /// Two jobs use up their attempts and are kept; the operator retries one, and removes the other.
  private func workOffGivenUpJobs(_ random: inout SeededGenerator) async throws {
    let load: Load = self.loads[0]
    let jobs: [Job] = [nil, Job.Queue(label: "limited")].shuffled(using: &random).map {
      Job(
        number: load.nextJobNumber(), receiver: .limited, queue: $0, pause: 1000, keepsGivenUp: true
      )
    }
    try await self.write(jobs.map { JobRecord(kind: .ask, job: $0) }, to: load.group)
    var records: [JobRecord] = try await self.waitForEnds(of: jobs, in: load.group)
    for job in jobs {
      try Self.requirePauses(of: job, with: records.outcomes(of: job)[0], at: load.receiver)
    }
    func keptIDs() async throws -> [String] {
      try await self.leader(of: load.group).pendingEffects(limit: .max)
        .filter { $0.hasEnded && $0.effect?.job.map(jobs.contains) == true }.map(\.id)
    }
    let ids: [String] = try await keptIDs()
    let leader: RaftServer<Server.Machine> = try await self.leader(of: load.group)
    guard ids.count == 2, try await leader.removeEffect(ids[1]),
      try await leader.retryEffect(ids[0])
    else { throw Violation("given-up effect lost: of \(jobs), the operator finds \(ids)") }
    try await self.wait {
      records = try await Server.Machine.records(at: self.leader(of: load.group))
      let statuses: [[JobRecord.Outcome.Status]] = jobs.map {
        records.outcomes(of: $0).map(\.status)
      }
      let rest: [String] = try await keptIDs()
      return statuses == [[.givenUp, .succeeded], [.givenUp]] && rest.isEmpty
        ? nil : "false outcome: a retry and a removal give \(statuses), and leave \(rest)"
    }
  }

  /// No attempt begins during a pause, whichever server leads, and each job runs once afterwards.
  private func pauseEffects(_ random: inout SeededGenerator) async throws {
    let load: Load = self.loads[0]
    let paused: String? = random.pick([nil, "paused"])
    let jobs: [Job] = ["paused", "other"].map {
      Job(number: load.nextJobNumber(), receiver: .instant, queue: Job.Queue(label: $0))
    }
    self.report("the effects of \(paused.map { "the queue '\($0)'" } ?? "all queues") are paused")
    try await self.leader(of: load.group).pauseEffects(queue: paused, within: .seconds(30))
    try await self.write(jobs.map { JobRecord(kind: .ask, job: $0) }, to: load.group)
    if paused != nil { _ = try await self.waitForEnds(of: [jobs[1]], in: load.group) }
    let former: RaftServer<Server.Machine> = try await self.leader(of: load.group)
    if random.happens(oneIn: 2) {
      try await self.cluster.stop(Int(former.member.id.rawValue))
      try await self.awaitHealth()
    } else {
      try await former.transferLeadership(within: .seconds(30))
    }
    await self.cluster.clock.sleep(for: .seconds(3))
    for job in paused == nil ? jobs : [jobs[0]]
    where !load.receiver.events(.called, of: job).isEmpty {
      throw Violation("pause ignored: \(job) has had an attempt")
    }
    try await self.resumeEffects(of: load.group, queue: paused)
    let records: [JobRecord] = try await self.waitForEnds(of: jobs, in: load.group)
    for job in jobs { try Self.requireOneSuccess(of: job, in: records, at: load.receiver) }
  }

  // MARK: Checks

  private static func requireOneSuccess(
    of job: Job, in records: [JobRecord], at receiver: JobReceiver
  )
    throws
  {
    let outcomes: [JobRecord.Outcome] = records.outcomes(of: job)
    let callCount: Int = receiver.events(.called, of: job).count
    let abortCount: Int = receiver.events(.aborted, of: job).count
    guard callCount == 1, abortCount == 0, outcomes.map(\.status) == [.succeeded] else {
      throw Violation(
        "work destroyed: \(job) has \(outcomes) after \(callCount) calls, \(abortCount) of them aborted"
      )
    }
  }

  /// Each attempt had a call, and each pause lasted as long as both the policy and the receiver's hint say.
  private static func requirePauses(
    of job: Job, with outcome: JobRecord.Outcome, at receiver: JobReceiver
  ) throws {
    let times: [Timestamp] = receiver.events(.called, of: job).map(\.time)
    guard times.count == outcome.attemptCount else {
      throw Violation("attempt without a call: \(job) has \(outcome) after \(times.count) calls")
    }
    let pauses: [Duration] = zip(times, times.dropFirst()).map { $1 - $0 }
    // The clocks of the servers differ a little.
    for (pause, hint) in zip(pauses, Job.hints)
    where pause + .milliseconds(200) < max(hint, .milliseconds(job.pause)) {
      throw Violation("pause shortened: \(job) has had \(pauses) after the hints \(Job.hints)")
    }
  }

  // MARK: Calls

  /// The replica that leads a group, as soon as there is one.
  func leader(of group: String) async throws -> RaftServer<Server.Machine> {
    var leader: RaftServer<Server.Machine>?
    try await self.wait {
      leader = try await self.currentLeader(of: group)
      return leader == nil ? "not healthy: there is no leader of '\(group)'" : nil
    }
    guard let leader else { preconditionFailure("the wait has ended without a leader") }
    return leader
  }

  /// The replica that leads a group and takes its calls, if there is one.
  ///
  /// The leader of a removed group may still be shutting down when a new group has its name. Its host
  /// then reports the metrics of a leader, but redirects the name or gives it to the new replica.
  private func currentLeader(of group: String) async throws -> RaftServer<Server.Machine>? {
    for number in self.machines.running {
      let server: Server = try self.cluster[number]
      guard server.metrics(of: group)?.state == .leader else { continue }
      do {
        let replica: RaftServer<Server.Machine> = try await server.replica(of: group)
        if replica.node.metrics.state == .leader { return replica }
      } catch let error as ClusterError where error.kind == .misdirected {
        continue
      }
    }
    return nil
  }

  /// Writes the records in their order; a disk that was full may still reject them for a while.
  func write(_ records: [JobRecord], to group: String) async throws {
    try await self.wait {
      do {
        _ = try await self.leader(of: group).write(
          contentsOf: records.map { Server.Machine.command($0) }, within: .seconds(30))
        return nil
      } catch let error as ClusterError where !error.mayHaveTakenEffect {
        return "not healthy: a write fails: \(error)"
      }
    }
  }

  /// Ends a pause, or the hold after a restore, as soon as the group has its state.
  func resumeEffects(of group: String, queue: String? = nil) async throws {
    try await self.wait {
      do {
        try await self.leader(of: group).resumeEffects(queue: queue)
        return nil
      } catch let error as ClusterError {
        return "not healthy: effects cannot be resumed: \(error)"
      }
    }
  }

  func waitForCall(of job: Job, at receiver: JobReceiver) async throws {
    try await self.wait {
      receiver.events(.called, of: job).isEmpty ? "effect lost: \(job) has no attempt" : nil
    }
  }

  /// Returns the records of a group, as soon as they have an end of each job.
  func waitForEnds(of jobs: [Job], in group: String) async throws -> [JobRecord] {
    var records: [JobRecord] = []
    try await self.wait {
      records = try await Server.Machine.records(at: self.leader(of: group))
      return jobs.first { records.outcomes(of: $0).isEmpty }.map {
        "completion lost: \($0) never ended"
      }
    }
    return records
  }
}
