import Raft

/// How a side effect has ended.
public struct EffectOutcome: Hashable, Sendable {
  /// The ways in which a side effect can end.
  public enum Status: Hashable, Sendable {
    /// A handler has returned.
    case succeeded
    /// Its attempts are used up, its handler has given up, its queue was full, or an operator has removed it.
    ///
    /// An attempt that has failed, for example at its timeout, may still have reached the receiver.
    case givenUp
    /// It was cancelled, and no handler was ever called for it.
    case cancelledBeforeAttempt
    /// It was cancelled, and an attempt may have reached the receiver.
    case cancelledWithUnknownResult
  }

  /// The way in which it has ended.
  public internal(set) var status: Status
  /// How many attempts were made, without those that a planned change of the leader or a removal has cut short.
  public let attemptCount: Int
  /// Why it has not succeeded; `nil` if it has.
  public let failure: String?
  /// Whether it stays for an operator, whose retry applies the completion again; see ``EffectRetries/keepsGivenUp``.
  public internal(set) var isKept: Bool = false
  /// The encoded value that its handler has returned.
  var encodedValue: [UInt8]?

  /// Creates the outcome of an effect that has succeeded or, with a failure, was given up.
  init(attemptCount: Int, failure: String?) {
    self.status = failure == nil ? .succeeded : .givenUp
    self.attemptCount = attemptCount
    self.failure = failure
  }

  /// The value that the handler has returned to `performEffects(returning:)`; `nil` if there is none.
  ///
  /// - Throws: `DecodingError` if the value has another type.
  public func value<Value: Decodable>(as type: Value.Type) throws -> Value? {
    guard let encodedValue else { return nil }
    var reader = PayloadReader(encodedValue)
    return try reader.decode(type)
  }

  /// Whether release 0.6.0 cannot store it.
  var hasDetails: Bool {
    self != EffectOutcome(attemptCount: self.attemptCount, failure: self.failure)
  }
}
