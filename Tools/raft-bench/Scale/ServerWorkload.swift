import RaftService

/// Fills a single group with timers, effects, keys or migrations, and calls it from one of its servers.
struct ServerWorkload<Machine: ScaleMachine>: ScaleWorkload {
  /// How many timers or effects one write of the filling asks for.
  private static var batchCount: Int { 1000 }

  let server: RaftServer<Machine>
  let measured: ScaleCase
  /// How often this process has called the handler of an effect whose receiver is down.
  let failureCount: @Sendable () -> Int

  private var size: Int { self.measured.size }

  func fill() async throws {
    switch self.measured.subject {
    case .timers:
      try await self.writeBatches { .setTimers($0) }
    case .effects:
      try await self.writeBatches { .addEffects($0, .silent) }
    case .retries:
      try await self.writeBatches { .addEffects($0, .down) }
      try await self.waitForFailures()
    case .keys:
      try await self.write(.count, key: Self.key(0))
      try await (1..<self.size).forEach(inFlight: 1024) {
        try await self.write(.count, key: Self.key($0))
      }
    case .clients, .migrations, .tenants:
      try await self.write(.count)
    }
  }

  func call(_ numbers: Range<Int>) async throws {
    let target = try await Machine.count(at: self.server) + numbers.count
    try await numbers.forEach(inFlight: .scaleCallsInFlight) { number in
      let key = self.measured.subject == .keys ? Self.key(self.size + number) : nil
      try await self.write(self.action(number), key: key)
    }
    try await self.waitForCount(target)
  }

  func resume() async throws {
    let target = try await Machine.count(at: self.server) + 1
    try await self.write(self.action(0))
    try await self.waitForCount(target)
  }

  func verify() async throws {
    switch self.measured.subject {
    case .timers:
      try await self.verify(gauge: "raft_timers_pending")
    case .effects:
      try await self.verify(gauge: "raft_effects_pending")
    case .retries:
      try await self.verify(gauge: "raft_effects_failing")
    case .keys:
      // Keys expire in order, so all are left if a retry with the first one gets its old response.
      guard try await self.write(.count, key: Self.key(0)) == 1 else {
        throw BenchFailure("the first key has expired during the measurement")
      }
    case .clients, .migrations, .tenants:
      break
    }
  }

  /// Throws unless this gauge of the server shows the size.
  private func verify(gauge name: String) async throws {
    // The read waits until this server has applied all writes.
    _ = try await Machine.count(at: self.server)
    let lines = await self.server.prometheusText.split(separator: "\n")
    let line = lines.first { $0.hasPrefix("\(name) ") } ?? "no \(name)"
    guard line == "\(name) \(self.size)" else {
      throw BenchFailure("the server shows \(line), and should show \(self.size)")
    }
  }

  private func action(_ number: Int) -> ScaleAction {
    switch self.measured.subject {
    // A prime factor spreads the calls over all timers.
    case .timers: .moveTimer(number * 7919 % self.size)
    case .effects, .retries: .deliver(number)
    case .keys, .clients, .migrations, .tenants: .count
    }
  }

  private static func key(_ number: Int) -> String { "request-\(number)-0123456789abcdef" }

  @discardableResult
  private func write(_ action: ScaleAction, key: String? = nil) async throws -> Int {
    try await Machine.write(action, key: key, at: self.server)
  }

  private func writeBatches(_ action: (Range<Int>) -> ScaleAction) async throws {
    for start in stride(from: 0, to: self.size, by: Self.batchCount) {
      try await self.write(action(start..<min(start + Self.batchCount, self.size)))
    }
  }

  private func waitForCount(_ target: Int) async throws {
    let deadline = ContinuousClock.now + .scaleLimit
    while case let count = try await Machine.count(at: self.server), count != target {
      guard count < target, .now < deadline else {
        throw BenchFailure("the counter is \(count), and should be \(target)")
      }
      try await ContinuousClock().sleep(for: .milliseconds(10))
    }
  }

  /// Waits until each effect has failed; only the leader attempts them, so it must stay the same.
  private func waitForFailures() async throws {
    while self.failureCount() < self.size {
      guard self.server.node.isLeader else { throw BenchFailure("the leader has changed") }
      try await ContinuousClock().sleep(for: .milliseconds(100))
    }
  }
}
