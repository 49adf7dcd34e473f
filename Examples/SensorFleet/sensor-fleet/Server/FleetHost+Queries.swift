import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// The result of a query on one server.
enum QueryOutcome: Sendable {
  case response([UInt8])
  case unknownDevice
  case notOwner
  /// The readings are there, and cannot be read.
  case failed(StoreError)
  /// The response is longer than its receiver takes.
  case tooLong

  /// Responds to a query from what the device's shard holds.
  init(_ query: SeriesQuery, from content: ShardContent, bytesMax: Int) throws(StoreError) {
    guard let response = try SeriesResponse(to: query, from: content, bytesMax: bytesMax) else {
      self = .unknownDevice
      return
    }
    if response.textBytes <= bytesMax, case let json = response.json, json.count <= bytesMax {
      self = .response(json)
    } else {
      self = .tooLong
    }
  }
}

extension FleetHost {
  /// Responds to a query if this server owns the device's shard, both before and after reading it.
  func respond(_ query: SeriesQuery, in shard: ShardID, bytesMax: Int) async -> QueryOutcome {
    guard let content = await self.content(of: shard) else { return .notOwner }
    let outcome = await self.store.read { () throws(StoreError) -> QueryOutcome in
      try QueryOutcome(query, from: content, bytesMax: bytesMax)
    }
    // Reading may have taken long, or this process may have been suspended.
    guard let outcome, self.shown(shard) != nil else { return .notOwner }
    switch outcome {
    case .success(let outcome): return outcome
    case .failure(let error): return .failed(error)
    }
  }

  /// What a shard holds, if this server may show it.
  func content(of shard: ShardID) async -> ShardContent? {
    await withCheckedContinuation { continuation in
      self.store.submit { store throws(StoreError) in
        let content = try self.shown(shard).map { through throws(StoreError) in
          try store.log(of: shard).content(
            through: through, expiry: store.expiry.time)
        }
        continuation.resume(returning: content)
        return nil
      } orElse: {
        continuation.resume(returning: nil)
      }
    }
  }

  /// The last record of a shard that this server may show; `nil` if it may show none.
  func shown(_ shard: ShardID) -> UInt64? {
    self.state.withLock { state in
      guard Self.owns(shard, state, at: SteadyClock.now) else { return nil }
      return state.shards[shard]?.tenure?.acknowledged
    }
  }
}
