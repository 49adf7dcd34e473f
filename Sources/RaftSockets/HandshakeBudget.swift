/// Limits the time that one turn of a loop spends on new clients.
///
/// Otherwise, many clients that connect with TLS at once would hold up a leader's heartbeats, and
/// all of them would time out together.
struct HandshakeBudget {
  private static let nanosecondsMax: UInt64 = 10_000_000
  private static let acceptsMax = 64

  /// How many connections each listener may accept in this turn.
  private(set) var accepts = Self.acceptsMax
  private var nanoseconds: UInt64 = 0

  /// Whether further handshakes must wait for a later turn.
  var isSpent: Bool { self.nanoseconds >= Self.nanosecondsMax }

  mutating func spend(nanoseconds: UInt64) { self.nanoseconds += nanoseconds }

  /// Renews the budget; accepting resumes gradually once the accepted clients have been served.
  mutating func beginTurn() {
    self.accepts = self.isSpent ? 0 : min(self.accepts + 4, Self.acceptsMax)
    self.nanoseconds = 0
  }
}
