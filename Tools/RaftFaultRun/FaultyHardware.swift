import RaftConcurrency
import RaftService

/// The clock of one machine, with its own uptime and wall clock, on the time of a test cluster.
struct MachineClock: ExecutingClock {
  let base: any ExecutingClock
  let uptime: Duration
  let error: @Sendable () -> Duration
  /// Returns when the machine's process is not paused.
  let waitWhilePaused: @Sendable () async -> Void

  var executor: any TaskExecutor { self.base.executor }

  func now() -> Instant { self.base.now() + self.uptime }
  func timestamp() -> Timestamp { self.base.timestamp() + self.error() }

  func sleep(until deadline: Instant) async {
    await self.base.sleep(for: deadline - self.now())
    await self.waitWhilePaused()
  }

  func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
    await self.base.attend(call)
  }
}

/// Delays the messages of a transport, and loses responses to its service calls.
struct FaultyTransport: ServerTransport {
  /// The state of the whole network.
  struct Conditions {
    var random: SeededGenerator
    let hasLatency: Bool
    var isLossy = false
    /// The addresses of the processes that are paused, and the ends of their pauses.
    var pauses: [String: Promise<Void>] = [:]
  }

  private struct Connection: ForwardingConnection {
    let base: any PeerConnection
    let transport: FaultyTransport

    func willSend() async { await self.transport.travel() }
  }

  let base: any ServerTransport
  let clock: any NodeClock
  let conditions: Guarded<Conditions>

  var executor: any TaskExecutor { self.base.executor }

  func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
    try await self.base.serve(endpoint, at: address)
  }

  func connection(to member: Member) -> any PeerConnection {
    let base = self.base.connection(to: member)
    return self.conditions.withLock { $0.hasLatency }
      ? Connection(base: base, transport: self) : base
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    // The virtual time stands still while a read of SQLite waits for a page.
    if name != RepairRequest.call { await self.travel() }
    // The system of a paused process still takes requests, which it then handles late.
    if let end = self.conditions.withLock({ $0.pauses[address] }),
      await end.value(within: limit, on: self.clock) == nil
    {
      Task(executorPreference: self.executor) {
        await end.wait()
        _ = try? await self.base.call(name, body, at: address, member: member, within: limit)
      }
      throw .timedOut
    }
    let response = try await self.base.call(name, body, at: address, member: member, within: limit)
    guard self.conditions.withLock({ $0.isLossy && $0.random.happens(oneIn: 3) }) else {
      return response
    }
    throw .connectionLost("injected: the response is lost")
  }

  func close() async { await self.base.close() }

  private func travel() async {
    let delay = self.conditions.withLock { $0.hasLatency ? $0.random.time(upTo: 20) : nil }
    if let delay { await self.clock.sleep(for: delay) }
  }
}
