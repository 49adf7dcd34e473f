import RaftConcurrency

/// Makes operations take real time, and counts them; the state does not depend on it.
final class SlowWork: Sendable {
  private static let all = Guarded<[Int: SlowWork]>([:])

  let id: Int = .random(in: 0..<1 << 40)
  private let duration: Duration
  private let slowCount: Int
  private let state = Monitor((count: 0, isOver: false))

  /// It exists until ``end()``.
  ///
  /// - Parameter slowCount: How many operations take the time, so that a run that fails also ends soon.
  init(taking duration: Duration, slowCount: Int) {
    self.duration = duration
    self.slowCount = slowCount
    Self.all.withLock { $0[self.id] = self }
  }

  /// How many operations have begun.
  var count: Int { self.state.withLock { $0.count } }

  /// Lets the operations take no more time.
  func end() {
    Self.all.withLock { $0[self.id] = nil }
    self.state.withLock { $0.isOver = true }
    self.state.wake()
  }

  /// Called by an operation, whose thread it blocks.
  static func perform(_ id: Int) {
    guard let work = Self.all.withLock({ $0[id] }) else { return }
    work.state.withLock { $0.count += 1 }
    guard work.count <= work.slowCount else { return }
    _ = work.state.wait(atMost: Int64(work.duration / .nanoseconds(1))) { $0.isOver ? true : nil }
  }
}
