/// The state of the process after some rounds of an activity, and the cost of the last ones.
struct Reading {
  /// How many rounds were done in all.
  let rounds: Int
  /// The counts while the cluster rests.
  let census: Census
  /// The mean of the last rounds.
  let allocationsPerRound: Int
}
