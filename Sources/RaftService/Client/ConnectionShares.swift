import RaftConcurrency

/// Divides a client's connections to each server fairly among its groups.
///
/// This concerns calls that occupy a whole connection. If they were served in order of arrival, the
/// slow queries of one group could take all connections. Instead, a group that already has a
/// connection gets another only while more than half are free, and a released connection goes to
/// the waiting group that has the fewest.
///
/// The upper half is thus reserved for each group's first connection: a group without one waits
/// only if more groups than half the number of connections already have one.
final class ConnectionShares: Sendable {
  /// The unit among which connections are divided.
  struct Holder: Hashable {
    let group: String?
    /// Whether the calls are local queries.
    ///
    /// They have a share of their own, since their group's other calls may be waiting for a
    /// majority.
    let isLocal: Bool
  }

  private struct Waiter {
    /// The position in the order of arrival.
    let number: Int
    /// Fulfilled when the waiter is granted a connection.
    let turn: Promise<Void>
  }

  /// The connections in use and the waiting calls for one address.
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

    /// Removes a waiter, and returns `false` if it was already granted a connection.
    mutating func remove(_ turn: Promise<Void>, of holder: Holder) -> Bool {
      guard let index = self.waiters[holder]?.firstIndex(where: { $0.turn === turn }) else {
        return false
      }
      self.waiters[holder]?.remove(at: index)
      if self.waiters[holder]?.isEmpty == true { self.waiters[holder] = nil }
      return true
    }

    /// Grants a connection to the next eligible waiter, and returns the promise that wakes it.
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

  /// Creates a scheduler with no connections in use.
  ///
  /// - Parameter countMax: The transport's limit of connections to one server, at least 2.
  init(countMax: Int = 64) { self.countMax = countMax }

  /// Waits for a connection, and returns whether one was granted.
  ///
  /// The caller must release a granted connection.
  ///
  /// - Parameter wait: Waits for the promise, and returns `nil` on a timeout or cancellation.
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
    // If a connection was granted just as the wait ended, pass it on.
    if !self.update(address, { $0.remove(turn, of: holder) }) {
      self.release(at: address, for: holder)
    }
    return false
  }

  /// Returns a connection, and grants it to a waiter if one is eligible.
  func release(at address: String, for holder: Holder) {
    let turn: Promise<Void>? = self.update(address) { server in
      server.add(-1, to: holder)
      return server.grantNext(of: self.countMax)
    }
    turn?.fulfill(())
  }

  /// Changes the state for an address, and discards that state once no connection is in use.
  private func update<Value>(_ address: String, _ change: (inout Server) -> Value) -> Value {
    self.servers.withLock { servers in
      var server: Server = servers.removeValue(forKey: address) ?? Server()
      let value: Value = change(&server)
      if server.count > 0 { servers[address] = server }
      return value
    }
  }
}
