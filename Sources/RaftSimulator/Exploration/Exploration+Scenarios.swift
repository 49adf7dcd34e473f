import RaftEngine

extension Exploration {
  /// The scenarios of `raft-sim explore`.
  package static let all: [Exploration] = [
    Exploration(
      name: "elections", bounds: [Bound(2, .campaign), Bound(1, .crash)], goal: Self.commits(2)),
    Exploration(
      name: "one-per-term", setup: [.rule(.onePerTerm)],
      bounds: [Bound(2, .campaign), Bound(1, .crash)],
      goal: Self.commits(2)),
    Exploration(
      name: "restarts", setup: [.rule(.onePerTerm)], separated: [1, 3],
      bounds: [Bound(3, .campaign, at: [1, 3]), Bound(1, .write), Bound(2, .crash)],
      goal: Self.commits(3)),
    Exploration(
      name: "pre-votes", setup: [.preVote(isOn: true)], electors: [1, 2, 3],
      bounds: [
        Bound(1, .write, at: [1]), Bound(1, .timeout, at: [1]), Bound(1, .campaign, at: [2]),
      ],
      goal: Self.commits(3)),
    Exploration(
      name: "slow-votes", separated: [1, 3], slowDisks: [1, 2, 3],
      bounds: [Bound(2, .campaign, at: [1, 3]), Bound(2, .crash)]
    ) { $0.coverage.crashesWithLostTail > 0 },
    Exploration(
      name: "slow-disks", electors: [1, 2, 3], slowDisks: [1, 2],
      bounds: [Bound(1, .write), Bound(1, .campaign, at: [3]), Bound(1, .crash)]
    ) { $0.coverage.truncations > 0 },
    Exploration(
      name: "pipeline", setup: [.limits([.batch(1), .window(2)])], electors: [1, 2, 3],
      bounds: [Bound(2, .write), Bound(1, .crash)], goal: Self.commits(3)),
    Exploration(
      name: "figure-8", setup: Self.divergentLogs + [.limits([.batch(1)])], separated: [1, 3],
      bounds: [Bound(3, .campaign, at: [1, 3]), Bound(1, .heartbeat)]
    ) { $0.coverage.truncations > 0 },
    Exploration(
      name: "reads", electors: [1, 2, 3],
      bounds: [Bound(1, .read), Bound(1, .write, at: [1]), Bound(1, .campaign, at: [2])]
    ) { $0.coverage.readsAnswered > 0 },
    Exploration(
      name: "transfer", electors: [1, 2, 3],
      bounds: [
        Bound(1, .transfer(to: 2), at: [1]), Bound(1, .write), Bound(1, .timeout, at: [1]),
        Bound(1, .crash),
      ]
    ) { $0.coverage.transfersFinished > 0 },
    Exploration(
      name: "joint", setup: [.cluster(voters: 2, witnesses: 0, learners: 1, spares: 0)],
      electors: [1, 2, 3],
      bounds: [Bound(1, .change(.replaceVoters([2, 3]))), Bound(1, .campaign), Bound(1, .crash)],
      goal: Self.commits(4)),
    Exploration(
      name: "shrinking", electors: [1, 2, 3],
      bounds: [Bound(1, .change(.removeVoters([2, 3]))), Bound(1, .campaign, at: [2])]
    ) { $0.coverage.truncations > 0 },
    Exploration(
      name: "snapshots", setup: Self.divergentLogs, electors: [1, 2], slowDisks: [3],
      slowMachines: [3],
      bounds: [
        Bound(1, .snapshot, at: [1]), Bound(1, .timeout), Bound(1, .heartbeat),
        Bound(1, .crash, at: [3]),
      ]
    ) { $0.coverage.snapshotInstalls > 0 },
    Exploration(
      name: "witness", setup: [.cluster(voters: 2, witnesses: 1, learners: 0, spares: 0)],
      electors: [1, 2, 3], slowDisks: [1],
      bounds: [Bound(1, .write), Bound(1, .campaign), Bound(1, .crash)]
    ) { $0.coverage.positionsWithheld > 0 },
    Exploration(
      name: "lost-disk", electors: [1, 2, 3],
      bounds: [Bound(1, .write), Bound(1, .wipe), Bound(1, .campaign), Bound(1, .crash)]
    ) { $0.coverage.leaderChanges > 0 && $0.nodes.contains(where: \.hasBeenEmptied) },
  ]

  /// Nodes 1 and 3 have led, and each has an entry that no other has (the paper's Figure 8).
  private static var divergentLogs: [TranscriptCommand] {
    let (first, second) = (LeaderID(term: 1, node: 1), LeaderID(term: 2, node: 3))
    let vote = Vote(leader: second, isCommitted: false)
    return [
      .log(1, [.init(leader: first, configurations: nil)]), .vote(1, vote), .vote(2, vote),
      .log(3, [.init(leader: second, configurations: nil)]),
    ]
  }

  /// The goal that so many entries are committed after the first membership.
  private static func commits(_ count: Int) -> @Sendable (World) -> Bool {
    { $0.history.entries.count > count }
  }
}
