/// How an attempt to perform a side effect has ended.
package struct EffectReport: Hashable, Sendable {
  static let interruption = "its server has crashed or lost the leadership during the attempt"
  /// Takes back an interruption: the former leader has given up its place in good order.
  static let handover = "its server has handed over the leadership"
  static let fullQueue = "its queue is full"
  static let cancellation = "it was cancelled"

  /// What release 0.5.0 cannot say about a failure.
  package struct Verdict: Hashable, Sendable {
    /// Stands for no attempt: an operator gives the effect up.
    static let removal = Verdict(attempt: .max, pause: 0, givesUp: true)

    /// The number of the attempt, so that a repeated or late report counts no second failure.
    package let attempt: UInt32
    /// In nanoseconds; 0 for the pause of the effect's policy.
    package let pause: UInt64
    package let givesUp: Bool

    package init(attempt: UInt32, pause: UInt64, givesUp: Bool) {
      (self.attempt, self.pause, self.givesUp) = (attempt, pause, givesUp)
    }
  }

  package let effect: Stamp
  /// `nil` if the effect is done, or shall be removed.
  package let failure: String?
  package let verdict: Verdict?
  /// What the handler has returned for the completion, encoded.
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

  var envelope: WriteEnvelope {
    if let value { return WriteEnvelope(.application(.success(self.effect, value))) }
    if let verdict {
      return WriteEnvelope(.application(.failure(self.effect, self.failure ?? "", verdict)))
    }
    return WriteEnvelope(
      self.failure == Self.interruption ? .application(.interruption(self.effect)) : .report(self))
  }
}
