/// The outcome of an attempt of a side effect, in the form in which it enters the log.
///
/// A report can also end an effect without an attempt, as when an operator removes it.
package struct EffectReport: Hashable, Sendable {
  /// The failure of an attempt whose start is in the log, but whose end was never reported.
  static let interruption = "its server has crashed or lost the leadership during the attempt"
  /// The failure of an attempt that a planned leadership transfer cut short; it is not counted.
  static let handover = "its server has handed over the leadership"
  /// The failure of an effect whose queue exceeds its capacity, or its share of the backlog.
  static let fullQueue = "its queue is full"
  /// The failure that the completion of a cancelled effect sees.
  static let cancellation = "it was cancelled"

  /// Details of a failure that say what happens next; release 0.5.0 cannot read them.
  package struct Verdict: Hashable, Sendable {
    /// The verdict with which an operator gives an effect up; it belongs to no attempt.
    static let removal = Verdict(attempt: .max, pause: 0, givesUp: true)

    /// The number of the attempt, so that a repeated or late report is not counted as another
    /// failure.
    package let attempt: UInt32
    /// The retry delay in nanoseconds; 0 to use the effect's retry policy.
    package let pause: UInt64
    /// Whether the effect is given up, however many attempts it has left.
    package let givesUp: Bool

    package init(attempt: UInt32, pause: UInt64, givesUp: Bool) {
      self.attempt = attempt
      self.pause = pause
      self.givesUp = givesUp
    }
  }

  package let effect: Stamp
  /// Why the attempt failed; `nil` if it succeeded, or if the effect is simply to be removed.
  package let failure: String?
  package let verdict: Verdict?
  /// The encoded value that the handler returned for the completion, if any.
  let value: [UInt8]?

  package init(_ effect: Stamp, failure: String?, verdict: Verdict? = nil) {
    self.effect = effect
    self.failure = failure
    self.verdict = verdict
    self.value = nil
  }

  /// Creates the report of a success.
  init(_ effect: Stamp, value: [UInt8]?) {
    self.effect = effect
    self.failure = nil
    self.verdict = nil
    self.value = value
  }

  /// The envelope that carries the report, in the oldest format that can express it.
  var envelope: WriteEnvelope {
    if let value { return WriteEnvelope(.application(.success(self.effect, value))) }
    if let verdict {
      return WriteEnvelope(.application(.failure(self.effect, self.failure ?? "", verdict)))
    }
    return WriteEnvelope(
      self.failure == Self.interruption ? .application(.interruption(self.effect)) : .report(self))
  }
}
