import RaftService

/// Fills a host with groups that each have a recurring timer, and calls them in turn from that host.
struct TenantWorkload<Machine: ScaleMachine>: ScaleWorkload {
  let host: RaftHost<Machine>
  let size: Int
  /// The interval of the timers, over which their runs are spread evenly.
  let interval: Duration

  /// Also waits for the first run of each timer.
  func fill() async throws {
    try await self.forEachTenant { number in
      try await self.host.createGroup(self.name(number), within: .scaleLimit)
    }
    try await self.forEachTenant { number in
      let offset = self.interval * number / self.size
      try await self.write(.recur(interval: self.interval, offset: offset), to: number)
    }
    try await ContinuousClock().sleep(for: self.interval)
    try await self.forEachTenant { number in
      let deadline = ContinuousClock.now + .scaleLimit
      while try await Machine.count(at: self.tenant(number)) == 0 {
        guard .now < deadline else { throw BenchFailure("the timer of tenant \(number) is stuck") }
        try await ContinuousClock().sleep(for: .milliseconds(100))
      }
    }
  }

  func call(_ numbers: Range<Int>) async throws {
    try await numbers.forEach(inFlight: .scaleCallsInFlight) {
      try await self.write(.count, to: $0)
    }
  }

  /// Writes to every tenant.
  func resume() async throws {
    try await (0..<self.size).forEach(inFlight: 512) { try await self.write(.count, to: $0) }
  }

  func verify() async throws {
    try await self.forEachTenant { number in
      let timers = try await self.tenant(number).pendingTimers(within: .scaleLimit)
      guard timers.map(\.interval) == [self.interval] else {
        throw BenchFailure("tenant \(number) has the timers \(timers)")
      }
    }
  }

  private func name(_ number: Int) -> String { "tenant-\(number % self.size)" }

  private func tenant(_ number: Int) async throws -> RaftServer<Machine> {
    try await self.host.group(self.name(number), within: .scaleLimit)
  }

  private func write(_ action: ScaleAction, to number: Int) async throws {
    try await Machine.write(action, key: nil, at: self.tenant(number))
  }

  private func forEachTenant(_ body: @escaping @Sendable (Int) async throws -> Void) async throws {
    try await (0..<self.size).forEach(inFlight: .scaleCallsInFlight, body)
  }
}
