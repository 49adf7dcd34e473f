/// Limits the time that one turn of a loop spends on the new clients of one port.
///
/// Otherwise, many clients that connect with TLS at once would hold up a leader's heartbeats and
/// the probes at other ports, and all of them would time out together.
final class HandshakeBudget {
  private static let nanosecondsMax: UInt64 = 10_000_000
  private static let acceptsMax = 64

  private var used: (turn: Int, nanoseconds: UInt64) = (0, 0)
  private var lastSpentTurn: Int?

  /// Whether further handshakes must wait for a later turn.
  func isSpent(in turn: Int) -> Bool { self.lastSpentTurn == turn }

  func spend(nanoseconds: UInt64, in turn: Int) {
    if self.used.turn != turn { self.used = (turn, 0) }
    self.used.nanoseconds += nanoseconds
    if self.used.nanoseconds >= Self.nanosecondsMax { self.lastSpentTurn = turn }
  }

  /// How many connections to accept: none until the earlier ones are served, then gradually more.
  func accepts(in turn: Int) -> Int {
    guard let spent = self.lastSpentTurn else { return Self.acceptsMax }
    return min(4 * max(0, turn - spent - 1), Self.acceptsMax)
  }
}
