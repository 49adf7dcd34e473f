import Raft

/// How a side effect ended, as its completion sees it.
public struct EffectOutcome: Hashable, Sendable {
  /// The ways in which a side effect can end.
  public enum Status: Hashable, Sendable {
    /// A handler returned without throwing.
    case succeeded
    /// The effect ran out of attempts, its handler gave up, its queue was full, or an operator
    /// removed it.
    ///
    /// A failed attempt, such as one that timed out, may still have reached the receiver.
    case givenUp
    /// The effect was cancelled, and no handler was ever called for it.
    case cancelledBeforeAttempt
    /// The effect was cancelled, and an attempt may have reached the receiver.
    case cancelledWithUnknownResult
  }

  /// The way in which the effect ended.
  public internal(set) var status: Status
  /// How many attempts were made.
  ///
  /// Attempts that a planned change of the leader or a removal cut short are not counted.
  public let attemptCount: Int
  /// Why the effect did not succeed; `nil` if it did.
  public let failure: String?
  /// Whether the given-up effect is kept for an operator; see ``EffectRetries/keepsGivenUp``.
  ///
  /// If the operator retries it, the completion is applied again.
  public internal(set) var isKept: Bool = false
  /// The encoded value that the handler returned, if any.
  var encodedValue: [UInt8]?

  /// Creates the outcome of an effect that succeeded if `failure` is `nil`, and was given up
  /// otherwise.
  init(attemptCount: Int, failure: String?) {
    self.status = failure == nil ? .succeeded : .givenUp
    self.attemptCount = attemptCount
    self.failure = failure
  }

  /// Decodes the value that the handler of `performEffects(returning:)` returned; `nil` if there is
  /// none.
  ///
  /// - Throws: `DecodingError` if the value has another type.
  public func value<Value: Decodable>(as type: Value.Type) throws -> Value? {
    guard let encodedValue else { return nil }
    var reader = PayloadReader(encodedValue)
    return try reader.decode(type)
  }

  /// Whether the outcome has more than a count and a failure, so that release 0.6.0 cannot store
  /// it.
  var hasDetails: Bool {
    self != EffectOutcome(attemptCount: self.attemptCount, failure: self.failure)
  }
}
