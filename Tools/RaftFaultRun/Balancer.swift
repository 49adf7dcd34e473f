import RaftConcurrency
import RaftService

/// Gives each call of a client to any server; the servers' own addresses do not respond to that client.
struct Balancer: ServiceCaller {
  static let address = "balancer:7000"

  let base: any ServiceCaller
  let clock: any NodeClock
  let random: Guarded<SeededGenerator>
  let servers: @Sendable () -> [String]

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    guard address == Self.address else {
      await self.clock.sleep(for: limit)
      throw .timedOut
    }
    let server = self.random.withLock { $0.pick(self.servers()) }
    return try await self.base.call(name, body, at: server, member: member, within: limit)
  }
}
