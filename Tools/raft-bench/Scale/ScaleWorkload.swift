/// The steps of one measurement of `raft-bench scale`; each returns when all work that it has caused is done.
protocol ScaleWorkload: Sendable {
  /// Brings a new cluster to its size.
  func fill() async throws

  /// Makes the calls with these numbers, which no earlier call has had.
  func call(_ numbers: Range<Int>) async throws

  /// Uses the cluster after the loss of a server, and returns when all of it works again.
  func resume() async throws

  /// Throws unless the cluster still has what it was filled with.
  func verify() async throws
}

extension Range<Int> {
  /// Calls the body for each number, with at most so many calls in flight.
  func forEach(inFlight: Int, _ body: @escaping @Sendable (Int) async throws -> Void) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for number in self {
        if number - self.lowerBound >= inFlight { try await group.next() }
        group.addTask { try await body(number) }
      }
      try await group.waitForAll()
    }
  }
}

extension Int {
  /// How many of the measured calls are in flight.
  static let scaleCallsInFlight = 64
}
