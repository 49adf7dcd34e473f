import RaftService

/// Calls a cluster through many clients, which live in the measuring process and have their own connections.
struct ClientWorkload<Machine: ScaleMachine>: ScaleWorkload {
  private let clients: [RaftClient<Machine>]

  init(count: Int, peers: [String]) throws {
    self.clients = try (0..<count).map { _ in try RaftClient(peers) }
  }

  /// Connects each client.
  func fill() async throws { try await self.call(self.clients.indices) }

  /// The clients take turns, so the number of calls in flight does not depend on theirs.
  func call(_ numbers: Range<Int>) async throws {
    try await numbers.forEach(inFlight: .scaleCallsInFlight, self.write)
  }

  /// All clients write at once.
  func resume() async throws {
    try await self.clients.indices.forEach(inFlight: self.clients.count, self.write)
  }

  func verify() async throws { try await self.fill() }

  private func write(_ number: Int) async throws {
    try await Machine.write(.count, through: self.clients[number % self.clients.count])
  }
}
