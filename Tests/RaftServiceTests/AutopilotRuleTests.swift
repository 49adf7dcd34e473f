import RaftServing
import Testing

@testable import Raft
@testable import RaftCluster

@Suite("The rules of dead voters, preferred leaders and zones")
struct AutopilotRuleTests {
  /// Members from 1 in the zones with these letters; `-` is no zone, and a capital letter a learner.
  private static func membership(_ zones: String) throws -> Membership {
    let members = zones.enumerated().map { index, zone in
      var member = Member(id: NodeID(UInt64(index + 1)), address: "n\(index + 1)")
      member.metadata[Member.zoneKey] = zone == "-" ? nil : zone.lowercased()
      member.staysLearner = zone.isUppercase
      return member
    }
    return try Membership(
      configurations: [members.filter { !$0.staysLearner }.map(\.id)], members: members)
  }

  /// What happens to node 1, if it and these others do not work.
  private static func decision(_ zones: String, silent: [NodeID] = [], minimum: Int = 3) throws
    -> String
  {
    let membership = try Self.membership(zones)
    let policy = DeadVoterPolicy(after: .seconds(1), minimumVoters: minimum, promotesLearners: true)
    let working = membership.members.map(\.id).filter { $0 != 1 && !silent.contains($0) }
    let spare = policy.spares(for: 1, in: membership).map(\.id).first(where: working.contains)
    return spare.map { "replace by \($0)" }
      ?? policy.objection(toRemoving: 1, in: membership, working: working) ?? "remove"
  }

  // hashicorp/consul#4017, hashicorp/consul#8118
  @Test("A voter is kept at the minimum, in what may be a partition, and for the sake of zones")
  func decisions() throws {
    #expect(try Self.decision("----") == "remove")
    #expect(try Self.decision("-------", silent: [2]) == "remove")
    #expect(try Self.decision("---").contains("at least 3"))
    #expect(try Self.decision("-----", minimum: 5).contains("at least 5"))
    #expect(try Self.decision("-----", silent: [2]).contains("partition"))
    #expect(try Self.decision("abbc").contains("one zone"))
    #expect(try Self.decision("aabc") == "remove")
    #expect(try Self.decision("aaaa") == "remove")
    #expect(try Self.decision("abcDA") == "replace by 5")
    #expect(try Self.decision("abcDA", silent: [5]) == "replace by 4")
    #expect(try Self.decision("abcB").contains("at least 3"))
  }

  // hashicorp/vault#18004
  @Test("A spare is used however many voters are silent, from the zone that helps most")
  func spares() throws {
    #expect(try Self.decision("aabbcDE", silent: [2]) == "replace by 6")
    #expect(try Self.decision("aabbcCD", silent: [2]) == "replace by 7")
    #expect(try Self.decision("aabbcB", silent: [2]).contains("partition"))
    #expect(try Self.decision("aabbcD", silent: [2, 6]).contains("partition"))
    #expect(try Self.decision("aabAC") == "replace by 5")
  }

  @Test("A dead learner is removed at any number of voters, but not in what may be a partition")
  func learners() throws {
    #expect(try Self.decision("Aa") == "remove")
    #expect(try Self.decision("AabcD") == "remove")
    #expect(try Self.decision("Aabcde", silent: [2]) == "remove")
    #expect(try Self.decision("Aabc", silent: [2]).contains("partition"))
  }

  /// The metrics of node 1, which leads the voter 2 and the learner 3.
  private static func leading() throws -> Metrics {
    var metrics = Metrics(unstarted: 1)
    (metrics.state, metrics.hasQuorumContact) = (.leader, true)
    metrics.vote = Vote(leader: LeaderID(term: 1, node: 1), isCommitted: true)
    metrics.effectiveMembership = LoggedMembership(
      logID: LogID(leader: metrics.vote.leader, index: 0), membership: try Self.membership("--A"))
    metrics.replication = [2, 3].map {
      .init(
        id: $0, matched: nil, acknowledgedAt: nil, trouble: nil, phase: .probing, replacedBy: nil)
    }
    return metrics
  }

  @Test("A voter is unfit only while it responds, and neither recovers nor catches up")
  func unfitness() throws {
    var (metrics, timer, now) = (try Self.leading(), FailureTimer(), Instant(nanoseconds: 0))
    metrics.dueIndex = 100
    func unfit(
      for seconds: Int, _ fitness: Fitness?, phase: Metrics.Phase = .probing,
      matched: (Int) -> Int = { _ in 100 }
    ) -> [NodeID: String] {
      for second in 1...seconds {
        let end = LogID(leader: metrics.vote.leader, index: LogIndex(UInt64(matched(second))))
        metrics.replication = [2, 3].map {
          .init(
            id: $0, matched: end, acknowledgedAt: nil, trouble: nil, phase: phase, replacedBy: nil)
        }
        now = now + .seconds(1)
        timer.note(
          metrics, fitness: fitness.map { [2: $0, 3: $0] } ?? [:], at: now, step: .seconds(2))
      }
      return timer.voters(unfitFor: .seconds(10))
    }
    let full = Fitness(problem: "full")
    #expect(unfit(for: 20, Fitness()) == [:])
    #expect(unfit(for: 9, full) == [:])
    #expect(unfit(for: 1, Fitness()) == [:])
    #expect(unfit(for: 9, full) == [:])
    #expect(unfit(for: 20, nil) == [:])
    #expect(unfit(for: 1, full) == [2: "full"])
    #expect(unfit(for: 1, nil) == [:])
    #expect(unfit(for: 20, Fitness()) { $0 } == [:])
    #expect(unfit(for: 20, Fitness(), phase: .sendingSnapshot) { _ in 20 } == [:])
    #expect(unfit(for: 10, Fitness()) { _ in 20 } == [2: "it takes no entries"])
  }

  @Test("Silence counts only while one leader runs with a majority")
  func silence() throws {
    var (metrics, timer, now) = (try Self.leading(), FailureTimer(), Instant(nanoseconds: 0))
    func silent(after seconds: Int, times: Int = 1) -> [NodeID] {
      for _ in 1...times {
        now = now + .seconds(seconds)
        timer.note(metrics, at: now, step: .seconds(2))
      }
      return timer.members(silentFor: .seconds(10))
    }
    #expect(silent(after: 1, times: 3) == [])
    #expect(silent(after: 3600) == [])
    #expect(silent(after: 1, times: 10) == [2, 3])
    metrics.hasQuorumContact = false
    #expect(silent(after: 1, times: 20) == [])
    metrics.hasQuorumContact = true
    #expect(silent(after: 1, times: 9) == [])
    metrics.vote = Vote(leader: LeaderID(term: 2, node: 1), isCommitted: true)
    #expect(silent(after: 1, times: 9) == [])
  }

  @Test("A preferred server that keeps failing waits longer each time, and is forgiven later")
  func flapping() {
    var (preference, now) = (
      LeaderPreference(electionTimeout: .seconds(2)), Instant(nanoseconds: 0)
    )
    func waitAndFail() -> Int {
      var seconds = 0
      while preference.due(among: [1], at: now).isEmpty {
        (now, seconds) = (now + .seconds(1), seconds + 1)
      }
      #expect(preference.due(among: [], at: now).isEmpty)
      return seconds
    }
    #expect((1...9).map { _ in waitAndFail() } == [10, 10, 20, 40, 80, 160, 320, 640, 640])
    now = now + .seconds(3600)
    #expect(waitAndFail() == 10)
    // Turns that other leaders have given count too.
    for _ in 1...2 {
      preference.noteLeading(1, at: now)
      _ = preference.due(among: [], at: now)
    }
    #expect(waitAndFail() == 40)
  }

  // yugabyte/yugabyte-db#6142, cockroachdb/cockroach#17971, elastic/elasticsearch#13667
  @Test(
    "New, drained and rebalanced groups give no zone a majority, and moves end", arguments: 0..<8)
  func zones(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var registry = GroupRegistry()
    let context = ApplyContext(
      logID: LogID(leader: LeaderID(term: 1, node: 1), index: 0), timestamp: .epoch)
    func apply(_ command: GroupRegistry.Command) {
      if case .rejected(let error) = registry.apply(command, in: context) { Issue.record(error) }
    }
    func add(_ zone: Character) {
      let id = NodeID(UInt64(registry.registered.count + 1))
      apply(.describe(id, .init(zone: "\(zone)"), avoiding: []))
      apply(.register(id, store: id.rawValue))
    }
    func crowded() -> [String] {
      registry.groups.filter { $1.servers.map { registry.profile(of: $0).zone }.hasZoneMajority }
        .map(\.key)
    }
    let count = seed.isMultiple(of: 2) ? 3 : 5
    // The first groups are created in one zone, with too few replicas.
    "aa".forEach(add)
    for number in 0..<12 {
      apply(.create("\(number)", on: [], count: 2, avoiding: [], isRestored: false))
    }
    "bbcc".forEach(add)
    for _ in 0..<Int.random(in: 1...4, using: &random) {
      add("abcd".randomElement(using: &random) ?? "a")
    }
    for number in 12..<24 {
      let absent = registry.registered.filter { _ in Int.random(in: 0..<5, using: &random) == 0 }
      apply(.create("\(number)", on: [], count: count, avoiding: absent, isRestored: false))
    }
    #expect(crowded().count == 12)
    var (moves, before) = (0, -1)
    while exchange(&before, with: moves) < moves {
      for (name, group) in registry.groups {
        let safer = registry.saferServers(than: group.servers, count: count)
        guard let servers = safer ?? registry.evenerServers(than: group.servers, avoiding: [])
        else { continue }
        apply(.move(name, to: servers))
        moves += 1
      }
      try #require(moves < 24 * count)
    }
    #expect(crowded() == [] && registry.groups.allSatisfy { $1.servers.count == count })
    let loads = registry.registered.map { id in registry.groups.count { $1.servers.contains(id) } }
    #expect(loads.min() ?? 0 > 0 && abs(loads[0] - loads[1]) <= 1)
    apply(.drain(1, isDraining: true, avoiding: []))
    #expect(crowded() == [])
  }
}
