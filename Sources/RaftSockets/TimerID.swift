import RaftCollections

/// Identifies a timer of a loop, to cancel it.
public struct TimerID: Hashable, Sendable {
  let key: TimerKey
}
