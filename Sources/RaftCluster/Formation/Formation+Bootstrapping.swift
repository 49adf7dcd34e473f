package import Raft
import RaftConcurrency

/// Which server may bootstrap, as far as this one is concerned, if several are asked to.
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
  /// - Returns: `false` if no majority of them agrees yet; the server then keeps trying while it runs.
  package func bootstrap(with members: [Member]) async throws(BootstrapError) -> Bool {
    await self.started.wait()
    guard members.count > 1,
      (try? Membership(voters: members))?.member(self.node.id)?.role == .replica,
      await self.greeting()?.canBootstrap == true
    else {
      // A sole voter needs no agreement, and in all other cases the node has the error.
      try await self.node.bootstrap(with: members)
      return true
    }
    let isFirst = self.choice.withLock { choice in
      defer { choice.members = choice.members ?? members }
      return choice.members == nil
    }
    guard isFirst else { throw .notAllowed(last: nil, vote: self.node.metrics.vote) }
    guard try await !self.attemptBootstrap(with: members) else { return true }
    self.deferred.yield(members)
    return false
  }

  /// Continues the bootstraps that had no majority at first.
  func completeBootstraps(_ requests: AsyncStream<[Member]>, pausing pause: Duration) async {
    for await members in requests {
      self.report(Obstacle(.notice, "waiting to bootstrap", "no majority of \(members) agrees yet"))
      while !Task.isCancelled {
        await self.node.clock.sleep(for: pause)
        guard (try? await self.attemptBootstrap(with: members)) == false else { break }
      }
      self.report(nil)
    }
  }

  /// Returns whether this or another server has bootstrapped.
  private func attemptBootstrap(with members: [Member]) async throws(BootstrapError) -> Bool {
    let (id, clock) = (self.node.id, self.node.clock)
    self.choice.withLock { $0.consider(id, as: id, at: clock.now()) }
    var isOver = true
    defer { if isOver { self.choice.withLock { $0 = BootstrapChoice() } } }
    guard let own = await self.greeting(), own.cluster == nil else { return true }
    let others = members.filter { $0.id != id }
    let responses = await self.greet(others.map(\.address), own, within: .milliseconds(500))
    let greetings = responses.compactMap { try? $0.result.get() }
    if let existing = greetings.first(where: { $0.voters.contains(id) }) {
      // A server that lost its disk must not start the cluster again.
      guard existing.hasHistory else { return true }
      throw .notAllowed(last: nil, vote: self.node.metrics.vote)
    }
    let agreeing = responses.count { response in
      switch response.result {
      case .success(let greeting): greeting.cluster == nil && greeting.candidate == id
      // An earlier release chooses nobody.
      case .failure(.unsupported): true
      case .failure: false
      }
    }
    isOver = self.choice.withLock { choice in
      choice.hasBegun = agreeing + 1 > members.count / 2 && choice.candidate(at: clock.now()) == id
      return choice.hasBegun
    }
    if isOver { try await self.node.bootstrap(with: members) }
    return isOver
  }
}
