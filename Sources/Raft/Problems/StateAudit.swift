import RaftConcurrency

/// Finds out whether a majority of the voting replicas contradicts this replica's state, or confirms it.
///
/// A leader that sees different digests only names suspects. Each of them collects the digests of the
/// voters itself, so a late or wrong suspicion costs one round of calls and nothing else.
package struct StateAudit: Hashable, Sendable, Codable {
  package static let call = "digests"

  /// The recent digests of one replica.
  struct Report: Hashable, Sendable, Codable {
    let node: NodeID
    /// By the indexes of their entries.
    var digests: [UInt64: UInt64] = [:]
    /// A replica that is out of service helps to take no other one out.
    var isDiverged = false
  }

  let cluster: ClusterID?
  let suspects: [NodeID]

  /// The newest of a replica's digests for whose entry a majority has one and the same digest.
  static func verdict(on own: Report, by others: [Report], in membership: Membership)
    -> (index: LogIndex, divergence: StateDivergence?)?
  {
    // Witnesses have no state.
    let replicas = membership.configurations.map {
      $0.filter { membership.member($0)?.role == .replica }
    }
    for (index, digest) in own.digests.sorted(by: { $0.key > $1.key }) {
      for expected in [digest] + others.compactMap({ $0.digests[index] }) {
        let agreeing = ([own] + others).filter {
          $0.digests[index] == expected && (expected == digest || !$0.isDiverged)
        }.map(\.node)
        guard replicas.allSatisfy({ 2 * $0.count(where: agreeing.contains) > $0.count }) else {
          continue
        }
        let divergence = StateDivergence(
          node: own.node, index: LogIndex(index), digest: digest, expected: expected,
          verdict: .outvoted(by: agreeing.sorted()))
        return (divergence.index, expected == digest ? nil : divergence)
      }
    }
    return nil
  }

  /// Asks the members at once; one that does not respond, or is of an older release, is left out.
  fileprivate func send(by repairer: Repairer) async -> [Report] {
    let limit = repairer.core.configuration.electionTimeoutMax
    return await withTaskGroup(of: Report?.self) { group in
      for case (let address, let id?) in await repairer.peers(in: repairer.runningMemberships) {
        group.addTask {
          let report = try? await repairer.options.caller
            .call(Self.call, [UInt8](message: self), at: address, member: id, within: limit)
            .decoded(as: Report.self)
          return report?.node == id ? report : nil
        }
      }
      return await group.reduce(into: []) { if let report = $1 { $0.append(report) } }
    }
  }
}

extension RaftNode {
  /// Handles the service call ``StateAudit/call``.
  package func respond(toAudit body: [UInt8]) async throws -> [UInt8] {
    let audit: StateAudit = try body.decoded()
    guard self.identity != nil, audit.cluster == self.metrics.cluster else {
      throw StorageError(.foreign, "it has no data of this cluster")
    }
    let report = await self.core.withDriver { driver in
      if audit.suspects.contains(driver.core.id) { driver.startAudit() }
      var report = driver.states.report(of: driver.core.id)
      report.isDiverged = driver.problems.reported[.diverged] != nil
      return report
    }
    guard let report else { throw StorageError.storeClosed }
    return [UInt8](message: report)
  }
}

extension EngineDriver {
  /// Starts a task that compares state digests with the peers until no difference is left.
  ///
  /// A bare node cannot make the necessary service calls, so it does nothing.
  mutating func startAudit() {
    guard let repairer = self.core.repairer, !exchange(&self.problems.isAuditing, with: true)
    else { return }
    self.spawn { [core] in
      var backoff = Backoff(from: .milliseconds(250), upTo: .seconds(4))
      while !Task.isCancelled {
        let metrics = core.board.latest
        let audit = StateAudit(cluster: metrics.cluster, suspects: metrics.divergences.map(\.node))
        let reports = metrics.isHeld ? [] : await audit.send(by: repairer)
        guard await core.withDriver({ $0.judgeState(by: reports) }) == true else { return }
        await core.clock.sleep(for: backoff.next())
      }
    }
  }

  /// Sets or clears this replica's `diverged` problem according to the peers' digests.
  ///
  /// - Returns: Whether the audit must continue.
  private mutating func judgeState(by reports: [StateAudit.Report]) -> Bool {
    let id = self.core.id
    let known = self.problems.reported[.diverged]
    // For a member of an older release, which sends no report, a leader uses the digests from its
    // append responses.
    let others = (self.engine.effective?.voters ?? []).filter { $0 != id }.map { voter in
      reports.first { $0.node == voter }.map(self.states.comparablePart)
        ?? self.states.report(of: voter)
    }
    if let membership = self.engine.effective,
      let verdict = StateAudit.verdict(on: self.states.report(of: id), by: others, in: membership)
    {
      if let divergence = verdict.divergence {
        let found = ReplicaProblem(
          .diverged, "\(divergence)", evidence: .differs(after: verdict.index))
        self.set(.diverged, to: known ?? found)
      } else if case .differs(let index)? = known?.evidence, verdict.index >= index {
        self.set(.diverged, to: nil)
      }
    }
    self.problems.isAuditing =
      self.problems.reported[.diverged] != nil || !self.states.divergences.isEmpty
    return self.problems.isAuditing
  }
}
