package import RaftConcurrency

extension Promise {
  /// Waits for the value; `nil` after the limit on this clock, or if the task is cancelled.
  package func value(within limit: Duration, on clock: any NodeClock) async -> Value? {
    if clock.isSystemClock { return await self.value(within: limit, isForThread: true) }
    let deadline = clock.now() + limit
    if self.current == nil { _ = await self.race { await clock.sleep(until: deadline) } }
    return self.current
  }
}
