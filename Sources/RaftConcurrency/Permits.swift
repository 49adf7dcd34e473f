/// Lets a limited number of tasks do something at once, in the order in which they asked.
package final class Permits: Sendable {
  private struct State {
    var free: Int
    var waiting: [Promise<Void>] = []
  }

  private let state: Guarded<State>

  package init(_ count: Int) {
    self.state = Guarded(State(free: count))
  }

  /// Waits for a permit; the caller must call ``release()`` on the result.
  ///
  /// - Parameter wait: Waits for the turn, and returns `nil` if it gives up.
  package func acquire(wait: (Promise<Void>) async -> Void? = { await $0.value() })
    async throws(CancellationError) -> Permits
  {
    let turn = Promise<Void>()
    self.state.withLock { state in
      guard state.free > 0 else { return state.waiting.append(turn) }
      state.free -= 1
      turn.fulfill(())
    }
    if await wait(turn) != nil { return self }
    let index = self.state.withLock { state in
      state.waiting.firstIndex { $0 === turn }.map { state.waiting.remove(at: $0) }
    }
    // The permit came together with the cancellation.
    if index == nil { self.release() }
    throw CancellationError()
  }

  /// Gives a permit back.
  package func release() {
    let next = self.state.withLock { state -> Promise<Void>? in
      guard state.waiting.isEmpty else { return state.waiting.removeFirst() }
      state.free += 1
      return nil
    }
    next?.fulfill(())
  }
}
