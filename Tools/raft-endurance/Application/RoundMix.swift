/// How many calls of each kind a round makes.
///
/// All rounds of a cluster are alike, so their costs can be compared, and the counters after any number
/// of rounds are known in advance.
struct RoundMix: Equatable, Sendable {
  /// Writes that each wait for the one before, and so have a commit of their own.
  let commits: Int
  /// Writes that each request an effect with a queue.
  let orders: Int
  /// Writes in one batch.
  let items = 32
  /// Writes that set timers.
  let schedules = 4
  /// Concurrent writes with a key, each of which is sent twice.
  let keyedWrites = 4
  /// Two of the client that stays, and one of a client that comes and goes.
  let clientWrites = 3
  /// One with a name that all rounds use, and one with a new name.
  let locks = 2

  /// The writes of a round, by which its CPU time is divided.
  var callCount: Int {
    self.commits + self.orders + self.items + self.schedules + 2 * self.keyedWrites
      + self.clientWrites + self.locks
  }

  /// The numbers of the writes in a round, if each round has so many; both count from 1.
  static func numbers(_ count: Int, in round: Int) -> ClosedRange<Int> {
    ((round - 1) * count + 1)...(round * count)
  }

  /// The counters once the timers and effects of so many rounds have ended.
  func counters(after rounds: Int) -> Counters {
    let items = rounds * self.items
    let orders = rounds * self.orders
    let givenUpSum = Delivery.givenUpInterval * Self.sum(through: orders / Delivery.givenUpInterval)
    var counters = Counters()
    counters[.commits] = rounds * self.commits
    counters[.items] = items
    counters[.rowSum] =
      Self.sum(through: items) - Self.sum(through: max(0, items - Change.rowCount))
    counters[.keyed] = rounds * (self.keyedWrites + self.clientWrites)
    counters[.locked] = rounds * self.locks
    counters[.schedules] = rounds * self.schedules
    counters[.firedSum] = Self.sum(through: rounds * self.schedules)
    counters[.orders] = orders
    counters[.deliveredSum] = Self.sum(through: orders) - givenUpSum
    counters[.givenUpSum] = givenUpSum
    return counters
  }

  private static func sum(through last: Int) -> Int { last * (last + 1) / 2 }
}
