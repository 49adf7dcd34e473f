import Raft
import RaftConcurrency
import RaftCoordination
import Synchronization

// Stores the responses of keys, removes expired keys while nobody writes, and evicts old ones in a flood.
extension Forwarding {
  static func encode(
    _ response: any Sendable, _ coder: ResponseCoder<Machine.Response>, _ keys: KeyService?
  ) -> (bytes: [UInt8], value: (any Sendable)?) {
    // Without a response, the key alone suffices.
    guard Machine.Response.self != Void.self, let typed = type(of: coder).cast(response) else {
      return ([], nil)
    }
    var writer = PayloadWriter()
    let isEncoded = coder.encode(typed, &writer)
    if writer.rejection != nil || writer.bytes.count > KeyTable.responseBytesMax {
      keys?.warnOnce(
        "a response cannot be stored, so a retry with its idempotency key fails", "reason",
        "\(Machine.Response.self) " + (isEncoded ? "is longer than 16 MiB" : "fails to be coded"))
    }
    guard !isEncoded else { return (writer.bytes, nil) }
    return ([], coder.keepsErrors && writer.rejection == nil ? response : nil)
  }

  /// For how many nanoseconds a write's key is stored.
  ///
  /// Release 0.7.0 evicts no keys, so beside it a long lifetime could fill the table.
  func lifetime(ofKey text: String) -> UInt64 {
    guard let keys, !WriteEnvelope.Key.isGenerated(text),
      !self.versions.isKnownToLack(.keyEvictions)
    else { return self.keyLifetime }
    return max(self.keyLifetime, UInt64(clamping: keys.retention.nanoseconds))
  }

  /// Whether the applied entries leave this grant in force.
  package func isGranted(_ fence: WriteEnvelope.Fence) -> Bool {
    self.applier.rejection(of: WriteEnvelope(.command(fence: fence)), at: .epoch) == nil
  }

  func warnOfUncodableResponse() {
    guard let type = self.coder.uncodable, !self.hasWarned.exchange(true, ordering: .relaxed) else {
      return
    }
    let when = self.coder.keepsErrors ? "can fail after a restart or a snapshot" : "fails"
    self.keys?.warnOnce(
      "a response cannot be stored, so a retry with its idempotency key \(when)", "reason",
      "\(type) is not Codable")
  }

  /// Starts the sweeper unless it runs.
  func startSweeping() {
    self.applier.holder.check()
    self.sweeper.withLock { sweeper in
      guard sweeper.task == nil, !sweeper.isClosed else { return }
      self.keys?.add(self.applier.gauge)
      sweeper.task = Task.detached(executorPreference: self.node.clock.taskExecutor) {
        await self.sweep()
      }
    }
  }

  /// Ends the sweeper, until the next key or for good.
  func stopSweeping(isClosed: Bool) {
    let task = self.sweeper.withLock { sweeper in
      sweeper.isClosed = sweeper.isClosed || isClosed
      return sweeper.task.take()
    }
    task?.cancel()
    self.keys?.remove(self.applier.gauge)
  }

  /// Sleeps until memory can be released, and releases it; ends with the last key.
  ///
  /// Only the time of the log may remove a key: by its own clock, a replica could forget one that a later
  /// entry still finds on the others. So if no write has brought that time, the leader appends an entry.
  private func sweep() async {
    let clock = self.node.clock
    let pause = min(max(Duration.nanoseconds(self.keyLifetime / 10), .seconds(1)), .seconds(30))
    var wait = Duration.zero
    while !Task.isCancelled {
      // Keys with a shorter lifetime may come meanwhile, and a flood may become old enough to evict.
      await clock.sleep(for: min(wait, .seconds(600), .nanoseconds(self.keyLifetime)) + pause)
      let isFlooded: Bool = await self.evictKeys(within: pause)
      await self.discardOldResponses()
      guard var release = await self.removeExpiredKeys() else { return }
      if release <= max(self.now, clock.timestamp()), self.node.isLeader {
        try? await self.writeNothing(version: 1, within: pause)
        guard let next = await self.removeExpiredKeys() else { return }
        release = next
      }
      let now = max(self.now, clock.timestamp())
      wait = isFlooded ? .zero : .nanoseconds(max(release, now).nanoseconds - now.nanoseconds)
    }
  }

  /// Keeps the large responses of all tables of a host within their total, as far as they have outlived `keyLifetime`.
  private func discardOldResponses() async {
    let lifetime = Duration.nanoseconds(self.keyLifetime)
    guard let keys, keys.retention > lifetime else { return }
    let now: Timestamp = self.now
    let expiries: ClosedRange<Timestamp> =
      now + lifetime...now + max(keys.retention - lifetime, lifetime)
    _ = try? await self.node.inspect { _ in
      let bytesMax: Int = keys.largeBytesMax(for: self.applier.gauge)
      self.applier.state.keys.discardResponses(beyond: bytesMax, expiringIn: expiries)
      self.applier.measureKeys()
    }
  }

  /// Has a leader evict the oldest keys while too many are retained; returns whether there were that many.
  private func evictKeys(within limit: Duration) async -> Bool {
    let lifetime = Duration.nanoseconds(self.keyLifetime)
    guard let keys, keys.retention > lifetime else { return false }
    // Another server may give its keys a longer lifetime.
    let spared: Duration = max(lifetime, min(.seconds(3600), keys.retention / 24))
    var isFlooded: Bool = false
    var lastExpiry: Timestamp = .epoch
    while !Task.isCancelled {
      let now: Timestamp = self.now
      let pages: [(end: Timestamp, count: Int)] =
        (try? await self.node.inspect { _ in self.applier.state.keys.pages(outlasting: now + spared)
        }) ?? []
      let count: Int = pages.reduce(0) { $0 + $1.count }
      self.applier.gauge.retainedCount.store(count, ordering: .relaxed)
      let countMax: Int = keys.retainedCountMax(for: self.applier.gauge)
      guard count > countMax else { break }
      isFlooded = true
      // Each eviction frees an eighth more, so that they are rare, but is short enough not to delay writes.
      var excess: Int = min(count - (countMax - countMax / 8), 1 << 16)
      let last = pages.first { page in
        excess -= page.count
        return excess <= 0
      }
      let end: Timestamp = min(last?.end ?? .epoch, now + (keys.retention - lifetime))
      guard self.node.clusterTime != nil, end > max(lastExpiry, now + spared),
        pages.first.map({ $0.end <= end }) == true,
        await self.versions.isLackedByNone(.keyEvictions)
      else { break }
      lastExpiry = end
      let eviction = KeyEviction(sparedTime: UInt64(spared.nanoseconds), lastExpiry: end)
      let done: Void? = try? await self.write(WriteEnvelope(.keyEviction(eviction)), within: limit)
      guard done != nil else { break }
    }
    return isFlooded
  }

  /// Makes a write that changes nothing, but puts a version of the machine into force.
  package func writeNothing(version: Int, within limit: Duration) async throws(ClusterError) {
    // No lock has this claim, and every release with envelopes can apply the command.
    let idle = WriteEnvelope(.coordination(.release(name: "", claim: 0)))
    let _: Coordination.Response = try await self.write(idle, version: version, within: limit)
  }

  /// Removes expired keys in short steps; returns when more can go, or `nil` if the sweeper must end.
  private func removeExpiredKeys() async -> Timestamp? {
    while !Task.isCancelled {
      let step = try? await self.node.inspect { _ in
        let keys = self.applier.state.keys
        let hasMore = keys.removeExpired(atMost: 1024)
        self.applier.measureKeys()
        // While holding the machine, so that the next key starts another sweeper.
        if keys.count == 0 { self.stopSweeping(isClosed: false) }
        return (hasMore: hasMore && keys.count > 0, release: keys.nextRelease)
      }
      guard let step else { return self.node.metrics.failure == nil ? .epoch : nil }
      guard step.hasMore else { return step.release }
      await self.node.clock.sleep(for: .milliseconds(1))
    }
    return nil
  }
}
