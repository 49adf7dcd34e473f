#if !BEFORE_0_3
import RaftCoordination
import RaftService

extension Round {
  /// Makes the round's writes in one group, and returns when nothing more happens by itself.
  ///
  /// - Parameters:
  ///   - kind: The journal that the replicas run.
  ///   - replicas: The group's running replicas; the first one takes the writes.
  func write<Kind: Journal>(to kind: Kind.Type, on replicas: [RaftServer<Kind.Machine>])
    async throws
  {
    let server = replicas[0]
    // The second pass puts retries into the log.
    for entry in [self.note, self.failure, self.note, self.failure] {
      try await Kind.write(entry, key: entry.name, at: server)
    }
    try await server.withLock("\(self) fence") { lock in
      try await Kind.write(Entry("\(self) fenced note"), under: lock)
    }
    _ = try await server.coordination.commit(.init([.put("\(self) setting", [1, 2, 3])]))
    try await self.holdLock(at: server)
    guard server is any Actions else { return }
    try await self.plan(kind, at: server)
    try await self.performEffects(of: kind, on: replicas)
    try await Kind.write(Entry("\(self) untried effect fails", .effect), key: nil, at: server)
  }

  /// Takes the lock in a task that the server does not know, so that its shutdown releases nothing.
  private func holdLock<Machine>(at server: RaftServer<Machine>) async throws {
    Task {
      try await server.coordination.withLock(self.lock, lease: Self.lease) { _ in
        try await ContinuousClock().sleep(for: Self.lease)
      }
    }
    try await poll(for: "the lock of the \(self) round") {
      try await !server.coordination.holders(of: self.lock).isEmpty
    }
  }

  private func plan<Kind: Journal>(_: Kind.Type, at server: RaftServer<Kind.Machine>) async throws {
    try await Kind.write(Entry(self.rawValue, .plan), key: nil, at: server)
    #if !BEFORE_0_6
    try await Kind.write(Entry(self.rawValue, .planWithOptions), key: nil, at: server)
    // The writer gets an error, but in memory the line stays.
    _ = try? await Kind.write(Entry("\(self) invalid plan", .invalidPlan), key: nil, at: server)
    #endif
    #if !BEFORE_0_7
    try await Kind.write(Entry(self.rawValue, .planWithOutcomes), key: nil, at: server)
    #endif
  }

  /// Runs handlers until each effect has succeeded, has failed or must wait, and the due timers have fired.
  private func performEffects<Kind: Journal>(
    of _: Kind.Type, on replicas: [RaftServer<Kind.Machine>]
  ) async throws {
    let all: [any Actions] = replicas.compactMap { $0 as? any Actions }
    try await withThrowingTaskGroup(of: Void.self) { handlers in
      for actions in all {
        handlers.addTask {
          try await actions.perform { effect, _ in
            if effect.hasSuffix("fails") { throw Rejection() }
          }
        }
      }
      try await poll(for: "the effects of the \(self) round") {
        try await all[0].effects().allSatisfy {
          $0.failureCount > 0 || $0.text?.hasSuffix("waits") == true
        }
      }
      handlers.cancelAll()
    }
    try await poll(for: "the due timer of the \(self) round") {
      try await Kind.contents(at: replicas[0]).lines.contains { $0.name == "\(self) due timer" }
    }
  }
}
#endif
