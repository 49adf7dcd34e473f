import RaftConcurrency
import RaftService

/// Delays the responses to a client, so that a write can be acknowledged while an older result is on its way.
struct ReturnPath: ServiceCaller {
  let base: any ServiceCaller
  let clock: any NodeClock
  let conditions: Guarded<FaultyTransport.Conditions>

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let response: [UInt8] = try await self.base.call(
      name, body, at: address, member: member, within: limit)
    let delay: Duration? = self.conditions.withLock {
      $0.hasLatency ? $0.random.time(upTo: 40) : nil
    }
    if let delay { await self.clock.sleep(for: delay) }
    return response
  }
}
