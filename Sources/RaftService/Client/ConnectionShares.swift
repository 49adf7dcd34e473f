import RaftConcurrency

/// Divides a client's connections to each server among its groups, for the calls that occupy one each.
///
/// In the order of arrival, the slow queries of one group would take all connections. So a group that has one gets a
/// further one only while more than half are free, and a free one goes to the waiting group that has the fewest. A group
/// without a connection thus waits only if more groups than half of the connections have one.
final class ConnectionShares: Sendable {
  /// Who has a share.
  struct Holder: Hashable {
    let group: String?
    /// Local queries have a share of their own, since the other calls of their group may wait for a majority.
    let isLocal: Bool
  }

  private struct Waiter {
    let number: Int
    let turn: Promise<Void>
  }

  private struct Server {
    var count: Int = 0
    var counts: [Holder: Int] = [:]
    var waiters: [Holder: [Waiter]] = [:]
    var lastNumber: Int = 0

    func mayGrant(to holder: Holder, of countMax: Int) -> Bool {
      self.count < (self.counts[holder] == nil ? countMax : countMax / 2)
    }

    mutating func add(_ change: Int, to holder: Holder) {
      let count: Int = self.counts[holder, default: 0] + change
      self.counts[holder] = count == 0 ? nil : count
      self.count += change
    }

    /// Removes a waiter; `false` if it has had its turn.
    mutating func remove(_ turn: Promise<Void>, of holder: Holder) -> Bool {
      guard let index = self.waiters[holder]?.firstIndex(where: { $0.turn === turn }) else {
        return false
      }
      self.waiters[holder]?.remove(at: index)
      if self.waiters[holder]?.isEmpty == true { self.waiters[holder] = nil }
      return true
    }

    /// Gives a connection to the next waiter that may have one, and returns its turn.
    mutating func grantNext(of countMax: Int) -> Promise<Void>? {
      let next: (key: Holder, value: [Waiter])? = self.waiters.min {
        (self.counts[$0.key] ?? 0, $0.value[0].number)
          < (self.counts[$1.key] ?? 0, $1.value[0].number)
      }
      guard let holder = next?.key, let turn = next?.value[0].turn,
        self.mayGrant(to: holder, of: countMax)
      else { return nil }
      _ = self.remove(turn, of: holder)
      self.add(1, to: holder)
      return turn
    }
  }

  private let countMax: Int
  private let servers: Guarded<[String: Server]> = Guarded([:])

  /// - Parameter countMax: The transport's connections to one server; at least 2.
  init(countMax: Int = 64) { self.countMax = countMax }

  /// Waits for a connection, which the caller must release; `false` if the wait has ended without one.
  ///
  /// - Parameter wait: Waits for the turn, and returns `nil` if it gives up.
  func acquire(at address: String, for holder: Holder, wait: (Promise<Void>) async -> Void?) async
    -> Bool
  {
    let turn = Promise<Void>()
    let isGranted: Bool = self.update(address) { server in
      guard !server.mayGrant(to: holder, of: self.countMax) else {
        server.add(1, to: holder)
        return true
      }
      server.lastNumber += 1
      server.waiters[holder, default: []].append(Waiter(number: server.lastNumber, turn: turn))
      return false
    }
    if isGranted { return true }
    if await wait(turn) != nil { return true }
    // The turn came together with the end of the wait.
    if !self.update(address, { $0.remove(turn, of: holder) }) {
      self.release(at: address, for: holder)
    }
    return false
  }

  func release(at address: String, for holder: Holder) {
    let turn: Promise<Void>? = self.update(address) { server in
      server.add(-1, to: holder)
      return server.grantNext(of: self.countMax)
    }
    turn?.fulfill(())
  }

  /// Changes the state of a server, which is kept only while a call has one of its connections.
  private func update<Value>(_ address: String, _ change: (inout Server) -> Value) -> Value {
    self.servers.withLock { servers in
      var server: Server = servers.removeValue(forKey: address) ?? Server()
      let value: Value = change(&server)
      if server.count > 0 { servers[address] = server }
      return value
    }
  }
}
