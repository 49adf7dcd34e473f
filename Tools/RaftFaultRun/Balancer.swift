import RaftConcurrency
import RaftService

/// Gives the calls of a client to the servers in turn; the servers' own addresses do not respond to that client.
///
/// Each cycle has a random order. Independent choices could avoid a server for longer than any time limit.
struct Balancer: ServiceCaller {
  static let address = "balancer:7000"

  let base: any ServiceCaller
  let clock: any NodeClock
  let random: Guarded<SeededGenerator>
  let servers: @Sendable () -> [String]
  /// The servers that have had a call in this cycle.
  let served = Guarded<Set<String>>([])

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    guard address == Self.address else {
      await self.clock.sleep(for: limit)
      throw .timedOut
    }
    let all: [String] = self.servers()
    let server: String = self.served.withLock { served in
      if served.isSuperset(of: all) { served = [] }
      let rest: [String] = all.filter { !served.contains($0) }
      let server: String = self.random.withLock { $0.pick(rest) }
      served.insert(server)
      return server
    }
    return try await self.base.call(name, body, at: server, member: member, within: limit)
  }
}
