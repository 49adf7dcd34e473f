import Testing

@testable import RaftService
@testable import raftctl

@Suite("raftctl merges the reports of hosts")
struct GroupReportTests {
  private static func host(_ id: NodeID, leader: NodeID?, problem: String?) -> HostStatus {
    let group = HostStatus.Group(
      name: "a", servers: [1, 2, 3], leader: leader, isUnavailable: leader == nil, problem: problem)
    return HostStatus(
      id: id, readiness: ProbeResult(failure: nil), isDraining: false, present: [id], groupCount: 1,
      replicaCount: 1, leaderCount: 0, awakeCount: 0, problemCount: 1, groups: [group])
  }

  @Test("Only a group's leader overrules a host that is cut off", arguments: [NodeID(1), 2])
  func cutOff(leader: NodeID) {
    let groups = GroupsSubcommand.merge([
      Self.host(3, leader: nil, problem: "no majority of its servers responds"),
      Self.host(1, leader: leader, problem: "server 3 does not respond"),
    ])
    #expect(groups.map(\.isUnavailable) == [leader != 1])
  }
}
