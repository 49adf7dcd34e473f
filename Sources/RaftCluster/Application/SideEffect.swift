import Raft

/// A side effect that has not been removed yet.
struct SideEffect: Sendable {
  enum Phase: UInt8 {
    case tried
    /// It waits for an operator; its completion has been applied, if it has one.
    case givenUp
    /// The timer of its completion has yet to fire.
    case completing
    /// It is cancelled, and its completion waits for the end of the attempt that has begun.
    case cancelling
  }

  /// What this replica has seen of an effect with options.
  ///
  /// Snapshots do not have it, and could not prove it: a backup is silent about the attempts that followed it. So it
  /// decides only what the leader logs, and never what an entry does.
  struct Standing: OptionSet {
    /// The replica has applied every entry since the effect's source, and none has begun an attempt.
    static let unattempted = Standing(rawValue: 1)
    /// Its queue exceeded its share of the backlog with this effect, of which no attempt has begun since.
    static let excess = Standing(rawValue: 2)

    let rawValue: UInt8
  }

  let bytes: [UInt8]
  /// Its number among the timers and side effects.
  var order: UInt64
  var failures: UInt32 = 0
  var lastFailure = ""
  var nextAttempt = Timestamp.epoch
  /// Whether the log has the beginning of an attempt, but not its end.
  var isBegun = false
  /// How many attempts in a row were never reported.
  var interruptions: UInt8 = 0
  var options: EffectOptions?
  var phase = Phase.tried
  /// How often its completion has been applied; only an effect that is kept outlasts that.
  var completionCount: UInt32 = 0
  var standing: Standing = []

  /// Whether it has ended, and stays for an operator by its policy.
  var isKept: Bool { self.phase != .tried && self.options?.keepsGivenUp == true }

  var byteCount: Int { 64 + self.bytes.count + (self.options?.byteCount ?? 0) }

  /// How much it counts among the effects that are kept: once, and again for each KiB.
  var keptLoad: Int { 1 + (self.bytes.count + (self.options?.byteCount ?? 0)) / 1024 }

  /// The pause after its next failure, and up to a quarter more, so that retries spread out.
  ///
  /// An attempt that may end its server waits eight times as long each time, up to an hour.
  func pause(isInterruption: Bool) -> Duration {
    let policy = self.options ?? EffectOptions()
    let grown = UInt128(policy.pause / 1_000_000) << min(self.failures, 63)
    let pause =
      isInterruption
      ? min(1000 << (3 * Int(self.interruptions)), 3_600_000)
      : Int(min(grown, UInt128(policy.pauseMax / 1_000_000)))
    return .milliseconds(pause + pause * Int(self.order % 64) / 256)
  }
}
