import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that shows the groups of running hosts, those with problems first.
struct GroupsSubcommand: Equatable, Sendable {
  private let options: OperatorOptions
  private let limit: Int

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try OperatorOptions(arguments, takesList: true)
    self.limit = try arguments.magnitude("limit", in: 0...100_000) ?? 20
  }

  /// Asks the given servers, and the members that they know.
  func show() async throws(Failure) -> Report {
    try await self.options.connect { client in
      var (hosts, errors) = ([HostStatus](), [String]())
      for row in await StatusSubcommand(options: self.options).rows(client) {
        if let error = row.error {
          errors.append(error)
        } else if let host = try await client(row.address).groups(limit: self.limit) {
          hosts.append(host)
        } else {
          throw Failure(.failed, "\(row.address) runs a single group: use 'raftctl status'")
        }
      }
      let groups = Array(Self.merge(hosts).prefix(self.limit))
      let isWell =
        errors.isEmpty && hosts.allSatisfy { $0.problemCount == 0 && $0.readiness.passes }
      return Report(
        output: self.options.format == .json
          ? Self.json(hosts, groups, errors) : Self.tables(hosts, groups, errors),
        code: isWell ? .done : .failed)
    }
  }

  /// For each group the worst report; among equal ones that of its leader, or of another replica.
  ///
  /// A host that is cut off takes a group for unavailable; a leader that only misses that host knows better.
  static func merge(_ hosts: [HostStatus]) -> [HostStatus.Group] {
    let reports = hosts.flatMap { host in
      host.groups.map {
        (group: $0, distance: $0.leader == host.id ? 0 : $0.applied != nil ? 1 : 2)
      }
    }
    let degraded = Set(
      reports.filter { $0.distance == 0 && !$0.group.isUnavailable && $0.group.problem != nil }.map(
        \.group.name))
    var seen: Set<String> = []
    return reports.filter { !$0.group.isUnavailable || !degraded.contains($0.group.name) }.sorted {
      ($0.group.rank.0, $0.group.name, $0.distance) < ($1.group.rank.0, $1.group.name, $1.distance)
    }
    .map(\.group).filter { seen.insert($0.name).inserted }
  }

  static func tables(
    _ hosts: [HostStatus], _ groups: [HostStatus.Group], _ errors: [String]
  ) -> String {
    let rows = groups.map { group in
      [
        group.name,
        group.isUnavailable
          ? "unavailable" : group.problem != nil ? "degraded" : group.isSilent ? "idle" : "active",
        group.servers.map { "\($0)" }.joined(separator: ","), group.leader.map { "\($0)" } ?? "-",
        group.applied.map { "\($0)" } ?? "-", group.problem ?? "",
      ]
    }
    let servers = hosts.map { host in
      ["\(host.id)", host.isDraining ? "drained" : host.readiness.passes ? "ready" : "not ready"]
        + [host.replicaCount, host.leaderCount, host.awakeCount, host.problemCount].map { "\($0)" }
    }
    let count = hosts.map(\.groupCount).max() ?? 0
    let notes =
      hosts.filter { !$0.readiness.passes }.map { "node \($0.id) is not ready: \($0.readiness)" }
      + errors
      + [
        "\(counted(count, "group"))"
          + (count > groups.count ? ", \(groups.count) shown; see --limit" : "")
      ]
    return TextTable.aligned(
      [["GROUP", "STATE", "SERVERS", "LEADER", "APPLIED", "PROBLEM"]] + rows, left: 6) + "\n"
      + TextTable.aligned(
        [["NODE", "STATE", "REPLICAS", "LEADERS", "ACTIVE", "PROBLEMS"]] + servers, left: 2)
      + notes.map { "\($0.printable)\n" }.joined()
  }

  private static func json(_ hosts: [HostStatus], _ groups: [HostStatus.Group], _ errors: [String])
    -> String
  {
    JSONWriter.line { writer in
      writer.member("group_count", hosts.map(\.groupCount).max())
      writer.member("groups") { writer in
        writer.array(groups) { writer, group in
          writer.object { writer in
            writer.member("name", group.name)
            writer.member("servers", group.servers)
            writer.member("leader", group.leader)
            writer.member("applied", group.applied?.rawValue)
            writer.member("available", !group.isUnavailable)
            writer.member("problem", group.problem)
          }
        }
      }
      writer.member("nodes") { writer in
        writer.array(hosts) { writer, host in
          writer.object { writer in
            writer.member("id", host.id)
            writer.member("ready", host.readiness.passes)
            writer.member("drained", host.isDraining)
            writer.member("replicas", host.replicaCount)
            writer.member("leaders", host.leaderCount)
            writer.member("active", host.awakeCount)
            writer.member("problems", host.problemCount)
          }
        }
      }
      writer.member("errors", errors)
    }
  }
}
