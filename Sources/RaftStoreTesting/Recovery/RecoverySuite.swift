internal import Raft

/// What a node must find in its stores at a start.
public enum RecoverySuite {
  /// The cases.
  public static let cases: [StoreCase] = state + memberships + agreement

  private static func rule(
    _ name: String, contract: String,
    body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) -> StoreCase {
    StoreCase(name, contract: contract, retention: .acrossReopening, body: body)
  }

  private static let stored = "a node starts with what its stores say"

  private static let state: [StoreCase] = [
    rule("A node with fresh stores has no state", contract: stored) { fixture in
      try await fixture.expectRecovery()
    },
    rule("A node finds its vote, its cluster and its log", contract: stored) { fixture in
      fixture.adopt(ClusterID(high: 1, low: 2, generation: 3))
      fixture.leader = LeaderID(term: 4, node: 2)
      fixture.save(Vote(leader: fixture.leader, isCommitted: true))
      fixture.append(.blank)
      fixture.append(count: 9)
      try await fixture.expectRecovery()
      fixture.save(Vote(leader: LeaderID(term: 5, node: 1), isCommitted: false))
      try await fixture.expectRecovery()
    },
    rule("A node finds the leadership of each entry", contract: stored) { fixture in
      for count in [1, 1, 2, 7, 1, 64, 3] {
        fixture.leader = LeaderID(term: fixture.leader.term.next, node: 1)
        for _ in 0..<count { fixture.append(count: 1 + count / 5) }
        try await fixture.expectRecovery()
      }
      fixture.truncate(after: 12)
      fixture.leader = LeaderID(term: fixture.leader.term.next, node: 3)
      fixture.append(count: 4)
      try await fixture.expectRecovery()
      // At the beginning, within, and at the end of a leadership.
      for index in [0, 3, 8, 12, 15, 16] as [LogIndex] {
        let logID = fixture.model.entry(index).logID
        try await fixture.storeSnapshot(at: logID)
        fixture.purge(through: index)
        try await fixture.expectRecovery(applied: logID)
      }
    },
    rule(
      "A node starts with the commit mark",
      contract: "a node finds the commit mark at its next start"
    ) { fixture in
      fixture.append(count: 10)
      let noted = fixture.model.entry(7).logID
      fixture.note(committed: 7)
      fixture.append(count: 2)
      try await fixture.expectRecovery(committed: noted)
      let before = fixture.model.entry(3).logID
      try await fixture.storeSnapshot(at: before)
      try await fixture.expectRecovery(committed: noted, applied: before)
      let behind = fixture.model.entry(9).logID
      try await fixture.storeSnapshot(at: behind)
      try await fixture.expectRecovery(applied: behind)
    },
  ]

  private static let lastTwo =
    "the last membership in the log is effective, and the one before it is committed"

  private static let memberships: [StoreCase] = [
    rule("A node without a snapshot takes its memberships from the log", contract: lastTwo) {
      fixture in
      let first = fixture.appendLogged(Memberships.simple)
      fixture.append(count: 5)
      try await fixture.expectRecovery(membership: .init(effective: first))
      let second = fixture.appendLogged(Memberships.joint)
      try await fixture.expectRecovery(membership: .init(committed: first, effective: second))
      fixture.append(count: 5)
      let third = fixture.appendLogged(Memberships.dropping)
      try await fixture.expectRecovery(membership: .init(committed: second, effective: third))
    },
    rule("A node finds memberships that lie far back in the log", contract: lastTwo) { fixture in
      _ = fixture.appendLogged(Memberships.same)
      let first = fixture.appendLogged(Memberships.joint)
      for _ in 0..<130 { fixture.append(byteCounts: [5000, 5000]) }
      let second = fixture.appendLogged(Memberships.simple)
      for _ in 0..<130 { fixture.append(count: 1) }
      try await fixture.expectRecovery(membership: .init(committed: first, effective: second))
    },
    rule(
      "A node with a snapshot and no entries takes its membership from the snapshot",
      contract: "a snapshot contains the last membership at or before its end"
    ) { fixture in
      let logID = LogID(term: 6, node: 2, index: 40)
      let logged = LoggedMembership(
        logID: LogID(term: 6, node: 1, index: 33), membership: Memberships.joint)
      try await fixture.storeSnapshot(at: logID, logged)
      fixture.purge(throughPosition: logID)
      try await fixture.expectRecovery(
        applied: logID, membership: .init(committed: logged, effective: logged))
    },
    rule(
      "Memberships that the snapshot contains are taken from it alone",
      contract: "a snapshot contains the last membership at or before its end"
    ) { fixture in
      _ = fixture.appendLogged(Memberships.simple)
      fixture.append(count: 2)
      let logged = fixture.appendLogged(Memberships.joint)
      fixture.append(count: 4)
      let logID = fixture.model.entry(5).logID
      try await fixture.storeSnapshot(at: logID, logged)
      try await fixture.expectRecovery(
        applied: logID, membership: .init(committed: logged, effective: logged))
    },
    rule("Memberships after the snapshot follow the one it contains", contract: lastTwo) {
      fixture in
      let first = fixture.appendLogged(Memberships.simple)
      fixture.append(count: 4)
      let logID = fixture.model.entry(2).logID
      try await fixture.storeSnapshot(at: logID, first)
      let second = fixture.appendLogged(Memberships.joint)
      try await fixture.expectRecovery(
        applied: logID, membership: .init(committed: first, effective: second))
      fixture.append(count: 4)
      let third = fixture.appendLogged(Memberships.dropping)
      try await fixture.expectRecovery(
        applied: logID, membership: .init(committed: second, effective: third))
    },
  ]

  private static let crash = "a crash may come between a snapshot and the purge after it"

  private static let agreement: [StoreCase] = [
    rule("Log entries after the snapshot are kept", contract: crash) { fixture in
      fixture.append(count: 10)
      fixture.append(count: 10)
      let logID = fixture.model.entry(13).logID
      try await fixture.storeSnapshot(at: logID)
      try await fixture.expectRecovery(applied: logID)
      fixture.purge(through: 5)
      try await fixture.expectRecovery(applied: logID)
    },
    rule("A log that ends before the snapshot is purged through it", contract: crash) { fixture in
      fixture.append(count: 10)
      let logID = LogID(term: 3, node: 2, index: 20)
      try await fixture.storeSnapshot(at: logID)
      fixture.model.purge(through: logID)
      try await fixture.expectRecovery(applied: logID)
      fixture.leader = LeaderID(term: 3, node: 2)
      fixture.append(count: 3)
      try await fixture.expectRecovery(applied: logID)
    },
    rule("Entries that contradict the snapshot are removed", contract: crash) { fixture in
      fixture.append(count: 10)
      let logID = LogID(term: 3, node: 2, index: 5)
      try await fixture.storeSnapshot(at: logID)
      fixture.model.truncate(after: nil)
      fixture.model.purge(through: logID)
      try await fixture.expectRecovery(applied: logID)
      fixture.leader = LeaderID(term: 3, node: 2)
      fixture.append(count: 3)
      try await fixture.expectRecovery(applied: logID)
    },
    rule(
      "A purged log without a snapshot is refused",
      contract: "what is purged from the log is in the newest snapshot"
    ) { fixture in
      fixture.append(count: 10)
      fixture.purge(through: 4)
      try await fixture.expectRejection()
    },
    rule(
      "A log that is purged beyond the newest snapshot is refused",
      contract: "what is purged from the log is in the newest snapshot"
    ) { fixture in
      fixture.append(count: 10)
      try await fixture.storeSnapshot(at: fixture.model.entry(4).logID)
      fixture.purge(through: 5)
      try await fixture.expectRejection()
    },
  ]
}
