import SensorFleetModel

/// Stores many readings with several requests under way, but those of one device in their order.
///
/// Each device belongs to a lane, and a lane has one request under way. So of two readings of the
/// same timestamp, the later one stays.
struct OrderedUpload: Sendable {
  /// What became of the readings so far.
  struct Tally: Equatable, Sendable {
    var stored = 0
    /// Readings that no server has confirmed.
    var missing = 0
    /// Readings that are older than the fleet keeps any.
    var expired = 0
  }

  /// How many readings a request has.
  let batch: Int
  /// How many requests are under way.
  let lanes: Int
  /// Sends a request.
  let store: @Sendable ([Reading]) async throws -> StoredReadings

  /// Stores all readings that `next` returns, until it returns `nil`.
  ///
  /// - Parameters:
  ///   - next: Reads some more readings. It is called only when there is room for them.
  ///   - progress: Receives the tally after each piece.
  func callAsFunction(
    _ next: () throws -> [Reading]?, progress: (Tally) -> Void = { _ in }
  ) async throws -> Tally {
    var tally = Tally()
    try await withThrowingTaskGroup(of: (lane: Int, count: Int, outcome: StoredReadings).self) {
      group in
      var waiting = [[Reading]](repeating: [], count: self.lanes)
      var isBusy = [Bool](repeating: false, count: self.lanes)

      func finishOne() async throws {
        guard let done = try await group.next() else { return }
        isBusy[done.lane] = false
        tally.stored += done.count - done.outcome.missing.count - done.outcome.expired
        tally.missing += done.outcome.missing.count
        tally.expired += done.outcome.expired
      }

      func send(_ lane: Int) async throws {
        while isBusy[lane] { try await finishOne() }
        let readings = waiting[lane]
        waiting[lane] = []
        isBusy[lane] = true
        group.addTask { (lane, readings.count, try await self.store(readings)) }
      }

      while let readings = try next() {
        for reading in readings {
          let lane = Int(StableHash.of(reading.device) % UInt64(self.lanes))
          waiting[lane].append(reading)
          if waiting[lane].count == self.batch { try await send(lane) }
        }
        progress(tally)
      }
      for lane in 0..<self.lanes where !waiting[lane].isEmpty { try await send(lane) }
      while isBusy.contains(true) {
        try await finishOne()
        progress(tally)
      }
    }
    return tally
  }
}
