import RaftConcurrency

/// The routers of the groups that a client has used lately.
///
/// Tenants come and go, and the client is not told. So the routers are kept in two generations: when the newer one is
/// full, the older one is dropped. A request that still has a dropped router goes on with it, and the next one only
/// has to find its group again.
final class GroupRouters: Sendable {
  private struct Generations {
    var newer: [String: ClientRouter] = [:]
    var older: [String: ClientRouter] = [:]
  }

  private let target: ClientRequest.Target
  private let shared: ClientResources
  private let generationSize: Int
  private let generations: Guarded<Generations> = Guarded(Generations())

  /// - Parameter generationSize: The routers of at least so many groups are kept, and of at most twice as many.
  init(_ target: ClientRequest.Target, _ shared: ClientResources, generationSize: Int = 4096) {
    self.target = target
    self.shared = shared
    self.generationSize = generationSize
  }

  func router(of group: String) -> ClientRouter {
    if let router = self.generations.withLock({ $0.newer[group] }) { return router }
    self.shared.noteGroup()
    var target: ClientRequest.Target = self.target
    target.group = group
    let new = ClientRouter(target, self.shared)
    var dropped: [String: ClientRouter] = [:]
    // The connections of the dropped routers are closed outside the lock.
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
