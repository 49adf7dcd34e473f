import RaftService

/// The effect of the application.
///
/// Its number decides how it ends, so that the counters are predictable.
struct Delivery: Codable, Sendable {
  private struct ReceiverIsBusy: Error {}

  /// One of so many deliveries is given up.
  static let givenUpInterval = 64

  let number: Int

  /// Whether the receiver never takes it.
  var isGivenUp: Bool { self.number.isMultiple(of: Self.givenUpInterval) }

  /// A queue that eight effects share and no later one uses; every other queue keeps its order.
  var queue: EffectQueue {
    let index = self.number / 8
    return EffectQueue("receiver \(index)", concurrency: 1 + index % 2)
  }

  /// Plays the receiver, at which some deliveries need a second attempt.
  func perform(attempt: Int) throws {
    if self.isGivenUp { throw EffectFailure.giveUp("the receiver does not exist") }
    if self.number.isMultiple(of: 16), attempt == 1 { throw ReceiverIsBusy() }
  }
}
