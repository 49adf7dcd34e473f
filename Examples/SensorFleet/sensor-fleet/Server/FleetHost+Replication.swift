import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// Sends records from a primary to the other replicas.
extension FleetHost {
  /// About how many bytes of records a message has.
  private static let messageBytes = 2 << 20
  /// How many of these bytes may belong to one shard that is being filled.
  private static let fillingBytes = 512 << 10

  /// The records that a server lacks of the shards that this one leads; `nil` if it lacks none.
  func message(for peer: ServerID) async -> ReplicationMessage? {
    await withCheckedContinuation { continuation in
      self.store.submit { store throws(StoreError) in
        let message = try self.compose(for: peer, store)
        continuation.resume(returning: message)
        return nil
      } orElse: {
        continuation.resume(returning: nil)
      }
    }
  }

  /// The records of one shard that a server lacks.
  private struct MissingRecords {
    let shard: ShardID
    let epoch: Epoch
    let next: UInt64
    let acknowledged: UInt64
    let isFilling: Bool
  }

  private func compose(
    for peer: ServerID, _ store: ShardStore
  ) throws(StoreError) -> ReplicationMessage? {
    let now = SteadyClock.now
    let (fleet, wanted) = self.state.withLock { state in
      let wanted = state.shards.compactMap { id, shard -> MissingRecords? in
        guard let tenure = shard.tenure, tenure.receivers.contains(peer),
          tenure.confirmed(by: peer) < shard.last || shard.hasNews(for: peer, at: now)
        else { return nil }
        return MissingRecords(
          shard: id, epoch: tenure.epoch,
          next: min(shard.next[peer] ?? (tenure.beginning - 1), shard.last),
          acknowledged: tenure.acknowledged, isFilling: tenure.assignment.isFilling(peer))
      }
      return (state.configuration.name, wanted)
    }
    var budget = Self.messageBytes
    var parts: [ReplicationMessage.Part] = []
    // Replicas in sync first, since acknowledgements wait for them; then those that are being
    // filled.
    for want in wanted.sorted(by: { !$0.isFilling && $1.isFilling }) {
      let log = try store.log(of: want.shard)
      guard budget > 0, let previous = log.shape.point(at: want.next) else { continue }
      let records = try log.records(
        after: want.next, bytes: min(budget, want.isFilling ? Self.fillingBytes : budget))
      budget -= records.reduce(64) { $0 + $1.size }
      parts.append(
        .init(
          shard: want.shard, epoch: want.epoch, previous: previous,
          acknowledged: want.acknowledged, records: records))
    }
    return parts.isEmpty ? nil : ReplicationMessage(fleet: fleet, parts: parts)
  }

  /// Handles a server's response to a message; returns whether it made progress.
  func take(
    _ response: ReplicationResponse, to message: ReplicationMessage, from peer: ServerID
  ) -> Bool {
    guard response.parts.count == message.parts.count else { return false }
    var isProgress = false
    let now = SteadyClock.now
    let done = self.state.withLock { state in
      var done: [(ShardState.Waiter, Epoch)] = []
      for (part, result) in zip(message.parts, response.parts) {
        guard state.shards[part.shard]?.tenure != nil else { continue }
        switch result {
        case .stored(let through):
          state.shards[part.shard]?.reported[peer] = (part.acknowledged, now)
          let before = state.shards[part.shard]?.tenure?.confirmed(by: peer) ?? 0
          state.shards[part.shard]?.tenure?.confirm(
            by: peer, through: through, askedIn: part.epoch)
          if state.shards[part.shard]?.tenure?.confirmed(by: peer) ?? 0 > before {
            state.shards[part.shard]?.behindSince[peer] = nil
            isProgress = true
          }
          state.shards[part.shard]?.next[peer] = through
          done += self.takeAcknowledged(part.shard, &state)
        case .mismatch(let agreesThrough):
          let below = part.previous.sequence > 0 ? part.previous.sequence - 1 : 0
          state.shards[part.shard]?.next[peer] = min(agreesThrough, below)
          isProgress = true
        case .rejected:
          // The log will name the new primary; until then nothing is acknowledged without this
          // server.
          continue
        }
      }
      return done
    }
    Self.notify(done)
    return isProgress
  }

  /// Stores the records of a message, and responds when all are durable; `nil` if the disk has no
  /// room for them.
  func receive(_ message: ReplicationMessage) async -> ReplicationResponse? {
    await withCheckedContinuation { continuation in
      self.store.submit { store throws(StoreError) in
        var parts: [ReplicationResponse.Part] = []
        for part in message.parts {
          if let response = try self.receive(part, store) { parts.append(response) }
        }
        let response = parts.count == message.parts.count ? ReplicationResponse(parts) : nil
        return { continuation.resume(returning: response) }
      } orElse: {
        continuation.resume(returning: nil)
      }
    }
  }

  private func receive(
    _ part: ReplicationMessage.Part, _ store: ShardStore
  ) throws(StoreError) -> ReplicationResponse.Part? {
    let log = try store.log(of: part.shard)
    let known = self.state.withLock { $0.knownEpoch(of: part.shard, on: self.id) }
    let judgement = AppendDecision(
      epoch: part.epoch, known: known, previous: part.previous,
      records: part.records.map(\.point), in: log.shape)
    let isStored: Bool
    switch judgement {
    case .reject(let known): return .rejected(known: known)
    case .mismatch(let through): return .mismatch(agreesThrough: through)
    // The shard was given up; this copy is dropped when the configuration says so here, too.
    case .store(0, _) where log.acknowledged > 0: return .rejected(known: part.epoch)
    case .store(let keep, let present):
      try store.truncate(part.shard, after: keep)
      let new = part.records.dropFirst(present).map { $0.after(keep) }
      isStored = new.isEmpty ? true : try store.append(new, to: part.shard)
      // What follows these records here may be of another primary.
      if isStored { log.acknowledge(through: min(part.acknowledged, part.last)) }
    }
    let lost = self.state.withLock { state -> [ShardState.Waiter] in
      var shard = state.shards[part.shard] ?? ShardState()
      shard.known = max(shard.known, part.epoch)
      shard.last = log.shape.last.sequence
      // A server that gets records from a later primary is no longer the primary.
      var lost: [ShardState.Waiter] = []
      if let tenure = shard.tenure, tenure.epoch < part.epoch { lost = shard.endTenure() }
      state.shards[part.shard] = shard
      return lost
    }
    Self.notify(lost, .unknown)
    guard isStored else { return nil }
    return .stored(through: part.last)
  }

  /// The commands that this server wants to write to the log: for replicas that are filled, and for
  /// others that do not keep up.
  func pendingCommands() -> [FleetCommand] {
    let now = SteadyClock.now
    return self.state.withLock { state in
      var requests: [FleetCommand] = []
      for id in state.shards.keys.sorted() {
        guard var shard = state.shards[id], var tenure = shard.tenure else { continue }
        for peer in tenure.receivers {
          if tenure.assignment.isFilling(peer), tenure.admit(peer) {
            requests.append(.filled(id, tenure.epoch, by: self.id, peer))
          }
          let isLate = tenure.confirmed(by: peer) < shard.last
          let counts = !tenure.assignment.isFilling(peer) || tenure.isAdmitted(peer)
          guard isLate, counts else {
            shard.behindSince[peer] = nil
            continue
          }
          let since = shard.behindSince[peer] ?? now
          shard.behindSince[peer] = since
          if now - since > Self.timeout {
            requests.append(.shrink(id, tenure.epoch, by: self.id, without: peer))
          }
        }
        shard.tenure = tenure
        state.shards[id] = shard
      }
      return requests
    }
  }
}

extension ReplicationMessage.Part {
  /// The number of the last record that the replica has then.
  fileprivate var last: UInt64 { self.records.last?.point.sequence ?? self.previous.sequence }
}
