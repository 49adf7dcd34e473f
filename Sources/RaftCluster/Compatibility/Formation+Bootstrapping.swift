package import Raft
import RaftConcurrency

/// This server's vote on which server may bootstrap, if several are asked to.
///
/// Each bootstrap has a random cluster ID, so this only keeps servers from ending up in a cluster
/// without a majority; safety does not depend on it.
struct BootstrapChoice {
  /// How long a choice lasts unless its candidate asks again.
  static let duration = Duration.seconds(2)

  /// The members with which this server was asked to bootstrap, until a cluster exists.
  var members: [Member]?
  /// Whether this server's own bootstrap has begun, which no other choice can undo.
  var hasBegun = false
  private var chosen: (candidate: NodeID, until: Instant)?

  func candidate(at now: Instant) -> NodeID? {
    self.chosen.flatMap { self.hasBegun || now < $0.until ? $0.candidate : nil }
  }

  /// Keeps the first candidate; but a server that chose itself gives way to a lower node ID.
  mutating func consider(_ candidate: NodeID, as own: NodeID, at now: Instant) {
    let present = self.candidate(at: now) ?? candidate
    guard present == candidate || present == own && candidate < own && !self.hasBegun else {
      return
    }
    self.chosen = (candidate, now + Self.duration)
  }
}

extension Formation {
  /// Bootstraps a cluster with these voters in such a way that all of them may do the same.
  ///
  /// - Returns: `false` if no majority of them agrees yet; the server then keeps trying while it
  ///   runs.
  package func bootstrap(with members: [Member]) async throws(BootstrapError) -> Bool {
    await self.started.wait()
    guard members.count > 1,
      (try? Membership(voters: members))?.member(self.node.id)?.role == .replica,
      await self.discoveryMessage()?.canBootstrap == true
    else {
      // A sole voter needs no agreement, and in all other cases the node has the error.
      try await self.node.bootstrap(with: members)
      return true
    }
    // Other members correct a request that still waits.
    guard self.choice.withLock({ exchange(&$0.members, with: members) }) != members else {
      throw .notAllowed(last: nil, vote: self.node.metrics.vote)
    }
    guard try await !self.attemptBootstrap(with: members) else { return true }
    self.deferred.yield(members)
    return false
  }

  /// Continues the bootstraps that had no majority at first.
  func completeBootstraps(_ requests: AsyncStream<[Member]>, pausing pause: Duration) async {
    for await members in requests {
      self.report(
        WaitReason(.notice, "waiting to bootstrap", "no majority of \(members) agrees yet"))
      while !Task.isCancelled {
        await self.node.clock.sleep(for: pause)
        guard (try? await self.attemptBootstrap(with: members)) == false else { break }
      }
      self.report(nil)
    }
  }

  /// Returns whether this or another server has bootstrapped, or the request was replaced.
  private func attemptBootstrap(with members: [Member]) async throws(BootstrapError) -> Bool {
    let (id, clock) = (self.node.id, self.node.clock)
    var isOver = true
    defer {
      self.choice.withLock { if isOver, $0.members == members { $0 = BootstrapChoice() } }
    }
    // Check first: a candidate that cannot win must not keep the others from choosing another.
    for isCandidate in [false, true] {
      if isCandidate { self.choice.withLock { $0.consider(id, as: id, at: clock.now()) } }
      guard self.choice.withLock({ $0.members == members }),
        let own = await self.discoveryMessage(),
        own.cluster == nil
      else { return true }
      let others = members.filter { $0.id != id }.map(\.address)
      let responses = await self.probePeers(others, own, within: .milliseconds(500))
      let messages = responses.compactMap { try? $0.result.get() }
      if let existing = messages.first(where: { $0.voters.contains(id) }) {
        // A server that lost its disk must not start the cluster again.
        guard existing.hasHistory || existing.voters != members.map(\.id).sorted() else {
          return true
        }
        throw .notAllowed(last: nil, vote: self.node.metrics.vote)
      }
      let agreeing = responses.count { response in
        switch response.result {
        case .success(let other): other.cluster == nil && (!isCandidate || other.candidate == id)
        // A server of an earlier release does not take part in the choice.
        case .failure(.unsupported): true
        case .failure: false
        }
      }
      isOver = agreeing + 1 > members.count / 2
      guard isOver else { return false }
    }
    isOver = self.choice.withLock { choice in
      guard !choice.hasBegun, choice.members == members else { return false }
      choice.hasBegun = choice.candidate(at: clock.now()) == id
      return choice.hasBegun
    }
    if isOver { try await self.node.bootstrap(with: members) }
    return isOver
  }
}
