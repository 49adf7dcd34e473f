#if !BEFORE_0_3
import RaftService

/// The effects and events of a journal; only the servers of journals with operations conform.
protocol Actions: Sendable {
  func effects() async throws -> [ReplicaReport.Effect]

  /// All events so far, each with its position.
  func pastEvents() async throws -> [String]

  /// Performs effects until the task is cancelled; the handler gets each effect and its ID.
  func perform(_ handler: @escaping @Sendable (String, String) throws -> Void) async throws
}
#endif

#if !BEFORE_0_4
extension RaftServer: Actions
where Machine: RaftApplication, Machine.Event == String, Machine.Effect == String {
  func effects() async throws -> [ReplicaReport.Effect] {
    try await self.pendingEffects().map { pending in
      ReplicaReport.Effect(id: pending.id, text: pending.effect, failureCount: pending.failureCount)
    }
  }

  func pastEvents() async throws -> [String] {
    let end = try await self.eventPosition()
    guard end != .start else { return [] }
    var events: [String] = []
    for try await (event, position) in self.events(after: .start) {
      events.append("\(position) \(event)")
      if position == end { break }
    }
    return events
  }

  func perform(_ handler: @escaping @Sendable (String, String) throws -> Void) async throws {
    #if BEFORE_0_7
    try await self.performEffects { effect, id in try handler(effect, id) }
    #else
    try await self.performEffects(returning: String.self) { effect, id in
      try handler(effect, id)
      return "receipt"
    }
    #endif
  }
}
#endif
