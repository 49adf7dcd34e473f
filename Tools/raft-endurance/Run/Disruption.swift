/// Something that is done to the process of a cluster that is no ``Elder``.
enum Disruption: Equatable, Sendable {
  /// It becomes the leader.
  case promote
  /// It is killed during the round.
  case kill
  /// It gets SIGTERM during the round, and must exit with 0.
  case stop
  /// It starts again and must catch up. The first process then takes the leadership, if it lacks it.
  case restart

  /// What is done in a round of a run; rounds count from 1.
  ///
  /// The run is divided into periods, each of which takes the process down for two rounds: by a kill, by
  /// a stop, or by a kill while it leads. Even a short run has all three in its first third, so that
  /// their first occurrence does not look like a trend. Each period ends with all processes running.
  static func planned(for round: Int, of rounds: Int) -> Disruption? {
    let length = min(max(rounds / 12, 6), 33)
    let period = (round - 1) / length
    guard (period + 1) * length <= rounds else { return nil }
    switch (round - 1) % length {
    case 1: return period % 3 == 2 ? .promote : nil
    case 2: return period % 3 == 1 ? .stop : .kill
    case 4: return .restart
    default: return nil
    }
  }
}
