import Raft
import RaftConcurrency

/// Lets the groups of a host migrate a few at a time, since the writes of each wait from the moment it begins.
final class MigrationTurns: Sendable {
  private struct State {
    var runningCount = 0
    /// The next one is the last.
    var waiting: [(owner: ObjectIdentifier, turn: Promise<Void>)] = []
  }

  static let countMax = 4
  /// A group that has lost its majority must not keep its turn.
  private static let timeMax = Duration.seconds(60)

  private let state = Guarded(State())

  /// Waits for a turn, which lasts until the returned promise is kept; it returns early if the task is cancelled.
  func begin(for owner: AnyObject, isUrgent: Bool, on clock: any NodeClock) async -> Promise<Void> {
    let (owner, turn, end) = (ObjectIdentifier(owner), Promise<Void>(), Promise<Void>())
    self.change { $0.waiting.insert((owner, turn), at: isUrgent ? $0.waiting.count : 0) }
    Task.detached(executorPreference: clock.taskExecutor) {
      await turn.wait()
      _ = await end.value(within: Self.timeMax, on: clock)
      self.change { $0.runningCount -= 1 }
    }
    _ = await turn.value()
    return end
  }

  /// Gives the next turn to a group for which a query waits.
  func hurry(_ owner: AnyObject) {
    let owner = ObjectIdentifier(owner)
    self.change { state in
      guard let index = state.waiting.firstIndex(where: { $0.owner == owner }) else { return }
      state.waiting.append(state.waiting.remove(at: index))
    }
  }

  private func change(_ body: (inout State) -> Void) {
    let turn = self.state.withLock { state -> Promise<Void>? in
      body(&state)
      guard state.runningCount < Self.countMax, let next = state.waiting.popLast() else {
        return nil
      }
      state.runningCount += 1
      return next.turn
    }
    turn?.fulfill(())
  }
}
