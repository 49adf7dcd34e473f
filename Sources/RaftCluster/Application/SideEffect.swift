import Raft

/// The replicated record of one side effect, from its request until its removal.
struct SideEffect: Sendable {
  /// The stage of an effect's lifecycle; the raw values are stored in snapshots.
  enum Phase: UInt8 {
    /// The effect is still being tried: it waits for an attempt, or one is running.
    case tried
    /// The effect is given up and waits for an operator; its completion, if any, has been applied.
    case givenUp
    /// The effect has ended, and the timer of its completion has yet to fire.
    case completing
    /// The effect is cancelled, and its completion waits for the running attempt to end.
    case cancelling
  }

  /// What this replica alone has observed about an effect with options.
  ///
  /// Snapshots do not include it, and could not vouch for it: a backup says nothing about the
  /// attempts that followed it. So it influences only what the leader logs, and never what an entry
  /// does.
  struct Standing: OptionSet {
    /// This replica has applied every entry since the effect's source, and none started an attempt.
    static let unattempted = Standing(rawValue: 1)
    /// The effect's queue exceeded its share of the backlog when it was added, and no attempt has
    /// begun.
    static let excess = Standing(rawValue: 2)

    let rawValue: UInt8
  }

  /// The encoded effect.
  let bytes: [UInt8]
  /// The effect's sequence number, from the counter that timers and side effects share.
  var order: UInt64
  /// The number of failed attempts.
  var failures: UInt32 = 0
  /// The reason for the last failure; empty if there was none.
  var lastFailure = ""
  /// When the next attempt is due; the epoch for the first attempt.
  var nextAttempt = Timestamp.epoch
  /// Whether the log records the start of an attempt, but not its end.
  var isBegun = false
  /// How many attempts in a row were never reported, up to 4.
  var interruptions: UInt8 = 0
  /// The name, queue, retry policy and completion; `nil` if the effect was requested without any.
  var options: EffectOptions?
  var phase = Phase.tried
  /// How often the completion has been applied; only a kept effect survives its completion.
  var completionCount: UInt32 = 0
  var standing: Standing = []

  /// Whether the effect has ended, and its retry policy keeps it for an operator.
  var isKept: Bool { self.phase != .tried && self.options?.keepsGivenUp == true }

  /// The approximate size of the effect, in bytes.
  var byteCount: Int { 64 + self.bytes.count + (self.options?.byteCount ?? 0) }

  /// How much the effect counts towards the limit of kept effects: 1, plus 1 for each KiB.
  var keptLoad: Int { 1 + (self.bytes.count + (self.options?.byteCount ?? 0)) / 1024 }

  /// Returns the retry delay after the effect's next failure.
  ///
  /// The delay doubles with each failure, up to the policy's maximum. An interrupted attempt may
  /// have crashed its server, so its delay starts at a second and grows eightfold each time, up to
  /// an hour. Jitter adds up to a quarter. It derives from ``order``, so all replicas compute the
  /// same delay.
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
