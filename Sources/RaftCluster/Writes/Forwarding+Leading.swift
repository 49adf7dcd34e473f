package import Raft
import RaftConcurrency

// Appends the batches of all servers on the leader.
extension Forwarding {
  /// Handles the batch of another server.
  func respond(to request: ServiceRequest) async throws -> [UInt8] {
    let metrics: Metrics = self.node.metrics
    let batch: ForwardedBatch = try self.withDeadline(ForwardedBatch(request.body), metrics)
    guard metrics.state == .leader, metrics.vote.leader == batch.leadership,
      metrics.cluster ?? batch.cluster == batch.cluster,
      request.sender ?? batch.sender == batch.sender,
      let (reply, isNew) = self.ledger.withLock({ $0.note(batch) })
    else { return ForwardedBatch.Reply.notLeading.bytes }
    if isNew {
      // Long commands are not decoded on the thread that sends heartbeats.
      var rejection =
        request.body.count > 1 << 16
        ? await Task(executorPreference: self.node.clock.taskExecutor) {
          Self.check(batch, metrics)
        }.value : Self.check(batch, metrics)
      if rejection == nil { rejection = await self.append(batch, forwarders: [batch.sender]) }
      reply.fulfill(rejection.map { .rejected($0) } ?? .accepted)
    }
    return await reply.wait().bytes
  }

  /// Translates the time limit of another server's batch into a deadline of this server's clock.
  private func withDeadline(_ received: ForwardedBatch, _ metrics: Metrics) -> ForwardedBatch {
    var batch: ForwardedBatch = received
    let now: Instant = self.node.clock.now()
    guard let limit = batch.timeLimit else {
      batch.deadline = now + self.keyMargin
      return batch
    }
    let skew: Duration = metrics.clockSkews.first { $0.node == received.sender }?.offset ?? .zero
    batch.deadline = now + limit.remaining(at: self.node.majorityTime ?? limit.sentAt, skew: skew)
    // A quiescent leader does not notice that a clock has been set.
    if batch.deadline < now { self.node.hosting?.wake() }
    return batch
  }

  /// Rejects what the sender would never see applied, and what this build could not apply.
  private static func check(_ batch: ForwardedBatch, _ metrics: Metrics) -> ClusterError? {
    guard metrics.effectiveMembership.membership?.member(batch.sender) != nil else {
      return ClusterError(.unavailable, "node \(batch.sender) is not a member")
    }
    guard batch.version <= Machine.version else {
      return ClusterError(.unsupportedVersion(.init(version: batch.version, members: [metrics.id])))
    }
    do {
      for index in 0..<batch.envelopes.count {
        var reader = batch.envelopes[index].rejectingUnknownFields(of: Machine.self)
        if try !WriteEnvelope(from: &reader).isForLibrary { _ = try Machine.decode(reader) }
      }
      return nil
    } catch {
      return ClusterError(
        .unsupported, "the leader cannot decode the command: \("\(error)".prefix(1000))")
    }
  }

  /// Appends a batch of writers; returns the reason if it never enters the log.
  func append(_ batch: ForwardedBatch, forwarders: [NodeID] = []) async -> ClusterError? {
    if self.mayHaveActions(under: batch.version), let error = await self.olderReleaseError() {
      return error
    }
    if let error = await self.beginConfirming(as: batch.leadership) { return error }
    await self.application?.writeGate.pass()
    return await self.propose(batch, forwarders: forwarders)
  }

  /// The same without preparations for an application.
  func propose(_ batch: ForwardedBatch, forwarders: [NodeID] = []) async -> ClusterError? {
    let beginsUndoing: Bool = await self.beginsUndoing()
    do throws(WriteError) {
      if !self.node.allowsEnvelopes || beginsUndoing {
        let lacking = try await self.node.allowEnvelopes(
          as: batch.leadership, undoing: beginsUndoing)
        guard lacking.isEmpty else { return .olderRelease(lacking) }
      }
      if let pipeline {
        await self.askOlderMembers(beforeCommandsOf: batch.version)
        try await pipeline.perform(
          .envelopes(batch.envelopes), version: batch.version, as: batch.leadership,
          forwarders: forwarders, until: batch.deadline,
          mayCopyBase: await self.mayCopyBase(pipeline))
      } else {
        if !forwarders.isEmpty { self.shareRecord(as: batch.leadership) }
        var entries = batch.entries
        entries.forwarders = forwarders
        try await self.node.append(entries)
      }
      return nil
    } catch {
      guard error != .outcomeUnknown else { return nil }
      // The origin sends those writes again whose own deadlines are later.
      return batch.deadline < self.node.clock.now() ? .overdue : ClusterError(error)
    }
  }

  /// Whether the replicas still run commands themselves, although all of them could apply changes.
  private func mayCopyBase(_ pipeline: ChangePipeline<Machine>) async -> Bool {
    let status = pipeline.store.status
    if let version = status.baseVersion {
      return self.node.metrics.machineVersion >= version
    }
    guard status.takesCommands else { return true }
    if status.isNew, await self.versions.allowsForNewState(.changeEntries) {
      // The leader may not have applied its log yet.
      if !self.node.metrics.hasCaughtUp, (try? await self.node.writeBarrier()) == nil {
        return false
      }
      if pipeline.store.status.isNew { return true }
    }
    let members = await self.versions.members(unconfirmedFor: .changeEntries)
    self.keys?.warn("SQL commands run on every replica", until: members)
    return members == []
  }

  /// Replaces the state of a machine with changes; this server must lead.
  ///
  /// - Parameter makeChange: Is called with access to the machine, while no change is pending.
  package func replaceState(
    by makeChange: @escaping @Sendable () throws(StorageError) -> (any StateChange)?
  )
    async throws(ClusterError)
  {
    guard let pipeline, let leadership = self.node.metrics.leadership else {
      throw ClusterError(WriteError.notLeader(nil))
    }
    let lacking: [NodeID]
    do { lacking = try await self.node.allowEnvelopes(as: leadership) } catch {
      throw ClusterError(error)
    }
    guard lacking.isEmpty, await self.mayCopyBase(pipeline) else {
      throw ClusterError(
        .unsupported, "this needs this release of the library on all members: upgrade or start them"
      )
    }
    do {
      try await pipeline.perform(
        .replacement(makeChange), version: 1, as: leadership, mayCopyBase: true)
    } catch {
      throw ClusterError(error)
    }
  }
}

extension ClusterError {
  static let overdue = ClusterError(.unavailable, "the write has waited too long at the leader")

  static func olderRelease(_ members: [NodeID]) -> ClusterError {
    ClusterError(
      .unsupported,
      "forwarded writes, idempotency keys and locks need this release of the library on all members: "
        + "upgrade, start or remove \(members.map { "node \($0)" }.joined(separator: ", "))")
  }
}
