import RaftConcurrency
import RaftService

/// Asks the servers of a cluster for a ``Dashboard``, each by itself, so that one that hangs delays no other.
final class ClusterWatch: Sendable {
  private enum Call: Hashable {
    case status(String)
    case details(NodeID)
    case calls(NodeID)
  }

  private static let interval = Duration.seconds(1)
  /// Groups, effects and calls are asked for until so long after the page's last request.
  private static let attention = Duration.seconds(10)

  /// Is kept at the page's first request for data.
  let shown = Promise<Void>()
  private let clock: any NodeClock
  private let client: @Sendable (String) -> OperatorClient
  private let picture: Guarded<ClusterPicture>
  private let groups = Guarded(GroupIndex())
  private let running = Guarded<Set<Call>>([])
  private let requestedAt: Guarded<Instant>

  init(
    _ seeds: [String], clock: any NodeClock, client: @escaping @Sendable (String) -> OperatorClient
  ) {
    (self.clock, self.client) = (clock, client)
    self.picture = Guarded(ClusterPicture(seeds: seeds, at: clock.now()))
    self.requestedAt = Guarded(clock.now())
  }

  /// What the page shows, with the groups that contain the text from this position on.
  func state(search: String = "", offset: Int = 0) -> JSONFields {
    self.shown.fulfill(())
    let now = self.clock.now()
    self.requestedAt.withLock { $0 = now }
    let groups = self.groups.withLock { $0 }.page(search: search, offset: offset, at: now)
    return self.update { $0 }.state(groups: groups, time: self.clock.timestamp())
  }

  /// Asks the servers until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { tasks in
      while !Task.isCancelled {
        let picture = self.update {
          $0.takeSample()
          return $0
        }
        let isWatched = picture.now - self.requestedAt.withLock { $0 } < Self.attention
        let due = picture.responding.filter { isWatched && $0.detailsDue <= picture.now }
        for address in picture.addresses where self.begin(.status(address)) {
          tasks.addTask { await self.askForStatus(at: address) }
        }
        for server in due where self.begin(.details(server.status.id)) {
          tasks.addTask { await self.askForDetails(of: server) }
        }
        for server in picture.responding where isWatched && self.begin(.calls(server.status.id)) {
          tasks.addTask { await self.askForCalls(of: server) }
        }
        var groups = self.groups.withLock { $0 }
        groups.merge(picture.responding.compactMap(\.details))
        self.groups.withLock { [groups] in $0 = groups }
        await self.clock.sleep(until: picture.now + Self.interval)
      }
    }
  }

  private func begin(_ call: Call) -> Bool { self.running.withLock { $0.insert(call).inserted } }

  private func update<Value: Sendable>(_ body: (inout ClusterPicture) -> Value) -> Value {
    self.picture.withLock {
      $0.now = self.clock.now()
      return body(&$0)
    }
  }

  private func askForStatus(at address: String) async {
    defer { self.running.withLock { _ = $0.remove(.status(address)) } }
    let start = self.clock.now()
    do {
      let status = try await self.client(address).status()
      self.update { $0.record(status, from: address) }
      // A host visits all its groups for this, which should take little of its time.
      await self.clock.sleep(until: start + min((self.clock.now() - start) * 10, .seconds(2.5)))
    } catch {
      self.update { $0.record(failure: error.message, from: address) }
    }
  }

  private func askForCalls(of server: ClusterPicture.Server) async {
    let id: NodeID = server.status.id
    defer { self.running.withLock { _ = $0.remove(.calls(id)) } }
    let groupCount: Int = CallSummary.requestedGroupCount(toShow: ClusterPicture.callRowsMax)
    let calls: ClusterPicture.Calls
    do {
      calls = .reported(
        try await self.client(server.address).callReport(of: .recent, groupCountMax: groupCount))
    } catch {
      // Why a server does not respond is known from its status.
      calls = error.kind == .unsupported ? .unsupported : .unknown
    }
    self.update { $0.record(calls, of: id) }
  }

  private func askForDetails(of server: ClusterPicture.Server) async {
    let (id, client) = (server.status.id, self.client(server.address))
    defer { self.running.withLock { _ = $0.remove(.details(id)) } }
    var details = ClusterPicture.Details(time: self.clock.now())
    do throws(ClusterError) {
      if server.status.health?.isHost != false {
        details.host = try await client.groups(limit: GroupIndex.countMax)
      }
      details.effects = try await client.effects(
        in: nil, limit: ClusterPicture.effectsMax, isLocal: true)
      // A host of release 0.5.0 needs a group.
      details.timers = try? await client.timers(
        in: nil, limit: ClusterPicture.timersMax, isLocal: true)
    } catch {
      if error.kind != .unsupported { details.failure = error.message }
    }
    self.update { [details] in $0.record(details, of: id) }
  }
}
