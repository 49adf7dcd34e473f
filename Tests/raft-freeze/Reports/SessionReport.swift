/// What a release has read from its cluster with sessions before it stopped.
struct SessionReport: Codable, Sendable {
  /// The moment, in nanoseconds since 1970; the lifetimes of the sessions count from about then.
  var time: UInt64
  /// The session that has written each round's note, with the round's number as its serial.
  var openSession: UInt64
  var closedSession: UInt64
  var contents: Contents
}
