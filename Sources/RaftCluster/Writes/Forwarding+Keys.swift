import Raft
import RaftConcurrency
import RaftCoordination
import Synchronization

// Stores the responses of keys, and removes expired keys while nobody writes.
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
      // Keys with a shorter lifetime may come meanwhile.
      await clock.sleep(for: min(wait, .seconds(600)) + pause)
      guard var release = await self.removeExpiredKeys() else { return }
      if release <= max(self.now, clock.timestamp()), self.node.isLeader {
        try? await self.writeNothing(version: 1, within: pause)
        guard let next = await self.removeExpiredKeys() else { return }
        release = next
      }
      let now = max(self.now, clock.timestamp())
      wait = .nanoseconds(max(release, now).nanoseconds - now.nanoseconds)
    }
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
