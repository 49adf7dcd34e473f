import RaftCommandLine
import RaftServing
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

  @Test("Problems and errors are printed with escapes")
  func escapes() async {
    let text: String = "a\nnode 9: forged\u{1B}[2J"
    let host: HostStatus = Self.host(1, leader: 1, problem: text)
    let rows: [StatusSubcommand.Row] = await StatusSubcommand.Row.discover(from: ["a:1"], id: \.id)
    { _ in
      []
    } fetch: { _ in
      throw Failure(.failed, text)
    }
    for output in [
      GroupsSubcommand.tables([host], host.groups, [text]), StatusSubcommand.table(rows, nil),
    ] {
      #expect(output.contains(#"a\nnode 9: forged\u{1B}[2J"#), "\(output)")
      #expect(!output.contains("\u{1B}") && !output.contains("\nnode 9"), "\(output)")
    }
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
