import RaftConcurrency

/// A bounded cache of the routers for the groups that a client has used recently.
///
/// The client is not notified when a group is removed, so the cache must evict by itself. It
/// approximates LRU with two generations: a router that is used moves to the newer generation, and
/// when that is full, the older one is dropped.
///
/// Eviction is harmless. A request in progress keeps its router, and the next request only has to
/// locate the group again.
final class GroupRouters: Sendable {
  private struct Generations {
    var newer: [String: ClientRouter] = [:]
    var older: [String: ClientRouter] = [:]
  }

  private let target: ClientRequest.Target
  private let shared: ClientResources
  private let generationSize: Int
  private let generations: Guarded<Generations> = Guarded(Generations())

  /// Creates an empty cache.
  ///
  /// - Parameter generationSize: The minimum number of recently used routers to keep. The cache
  ///   holds at most twice as many.
  init(_ target: ClientRequest.Target, _ shared: ClientResources, generationSize: Int = 4096) {
    self.target = target
    self.shared = shared
    self.generationSize = generationSize
  }

  /// Returns the cached router for a group, or creates one.
  func router(of group: String) -> ClientRouter {
    if let router = self.generations.withLock({ $0.newer[group] }) { return router }
    self.shared.noteGroup()
    var target: ClientRequest.Target = self.target
    target.group = group
    let new = ClientRouter(target, self.shared)
    var dropped: [String: ClientRouter] = [:]
    // Release the dropped routers outside the lock, since that may close their connections.
    defer { extendLifetime(dropped) }
    return self.generations.withLock { generations in
      if let router = generations.newer[group] { return router }
      let router: ClientRouter = generations.older.removeValue(forKey: group) ?? new
      if generations.newer.count >= self.generationSize {
        dropped = generations.older
        generations.older = generations.newer
        generations.newer = [:]
      }
      generations.newer[group] = router
      return router
    }
  }
}
