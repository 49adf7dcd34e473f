import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that shows the leader and the progress of each running server.
struct StatusSubcommand {
  let options: OperatorOptions

  typealias Row = DiscoveredServer<String, ServerStatus>

  /// Asks the given servers, and the members that they know.
  func status() async throws(Failure) -> Report {
    try await self.options.connect { client in
      let rows = await self.rows(client)
      let leader = Self.leader(among: rows.compactMap(\.status))
      let isOneCluster = Set(rows.compactMap { $0.status?.cluster }).count <= 1
      let isFailing = rows.contains {
        $0.error != nil || $0.status?.health?.problems.contains(where: \.affectsWrites) == true
      }
      return Report(
        output: self.options.format == .json ? Self.json(rows, leader) : Self.table(rows, leader),
        note: isOneCluster ? nil : "the servers belong to different clusters",
        code: leader != nil && isOneCluster && !isFailing ? .done : .failed)
    }
  }

  /// The status of each server, by node ID.
  func rows(_ client: @escaping @Sendable (String) -> OperatorClient) async -> [Row] {
    let rows = await Row.discover(from: self.options.servers, id: \.id) { statuses in
      // A removed or lagging server may know former members.
      (Self.leader(among: statuses).map { [$0] } ?? statuses).flatMap(\.members)
        .map { ($0.member.id, $0.member.address) }
    } fetch: { address in
      do throws(ClusterError) {
        return try await client(address).status()
      } catch {
        throw Failure(.failed, error.message)
      }
    }
    return rows.sorted {
      ($0.id?.rawValue ?? .max, $0.address) < ($1.id?.rawValue ?? .max, $1.address)
    }
  }

  private static func leader(among statuses: [ServerStatus]) -> ServerStatus? {
    statuses.filter(\.hasQuorumContact).max { $0.term < $1.term }
  }

  static func table(_ rows: [Row], _ leader: ServerStatus?) -> String {
    func text(_ value: (some Any)?) -> String { value.map { "\($0)" } ?? "-" }
    var cells = [
      [
        "NODE", "ADDRESS", "STATE", "READY", "TERM", "LAST", "COMMITTED", "APPLIED", "SNAPSHOT",
        "LAG", "SYNC", "COMMIT", "APPLY", "ZONE", "DATA", "FREE", "BUILD", "SUPPORTS",
      ]
    ]
    var notes: [String] = []
    for row in rows {
      let status = row.status
      let member = (leader ?? status)?.members.first { $0.member.id == row.id }
      let state = status.map {
        "\($0.state)".lowercased() + ($0.role == .witness ? ", witness" : "")
      }
      cells.append([
        text(row.id), row.address, state ?? "unknown",
        text(status.map { $0.readiness.passes ? "yes" : "no" }), text(status?.term),
        text(status?.lastLogIndex), text(status?.committed), text(status?.applied),
        text(status?.snapshot), text(member?.lag), Self.text(status?.health?.sync),
        Self.text(status?.health?.commit), Self.text(status?.health?.apply),
        text(member?.member.zone), Self.size(status?.health?.dataBytes),
        Self.size(status?.health?.freeBytes), text(status?.build), text(status?.machineVersionMax),
      ])
      if let error = row.error { notes.append(error) }
      if let status { notes += Self.notes(on: status) }
    }
    let statuses = rows.compactMap(\.status)
    var summary =
      statuses.unreachedLeader?.description
      ?? (statuses.isEmpty ? "no server responds" : "no leader with a majority was found")
    if let leader {
      let ids = [true, false].map { isVoter in
        leader.members.filter { $0.isVoter == isVoter }.map { "\($0.member.id)" }
          .joined(separator: ",")
      }
      summary =
        "cluster \(text(leader.cluster)), leader \(leader.id), voters \(ids[0])"
        + (ids[1].isEmpty ? "" : ", learners \(ids[1])")
        + (Self.machineVersion(in: statuses, leader).map { ", machine version \($0)" } ?? "")
        + (rows.compactMap { $0.status?.failuresTolerated }.min().map {
          ", failures tolerated \($0)"
        } ?? "")
      if let age = rows.compactMap({ $0.status?.health?.archiveAge }).max() {
        summary += ", log archived until \(age) s ago"
      }
      if let name = leader.clusterName { summary += ", name \(name)" }
      notes += leader.members.compactMap { peer in
        peer.trouble.map { "node \(peer.member.id) is not up to date: \($0)" }
      }
    }
    return TextTable.aligned(cells, left: 4)
      + ([summary] + notes).map { "\($0.printable)\n" }.joined()
  }

  /// The version in force; for hosts the lowest among all groups, unless a host cannot say.
  private static func machineVersion(in statuses: [ServerStatus], _ leader: ServerStatus) -> Int? {
    guard leader.health?.isHost == true else { return leader.machineVersion }
    // A host of release 0.5.0 reports the version of its registry.
    guard statuses.allSatisfy({ $0.machineVersionMax != nil }) else { return nil }
    return statuses.map(\.machineVersion).min()
  }

  private static func size(_ byteCount: Int?) -> String {
    byteCount.map { $0 < 10 << 30 ? "\($0 >> 20)MiB" : "\($0 >> 30)GiB" } ?? "-"
  }

  /// The median in milliseconds.
  private static func text(_ latency: ServerHealth.Latency?) -> String {
    guard let tenths = latency?.median.map({ Int(min(max($0, 0), 1e6) * 10_000 + 0.5) }) else {
      return "-"
    }
    return tenths < 100 ? "\(tenths / 10).\(tenths % 10)ms" : "\(tenths / 10)ms"
  }

  private static func notes(on status: ServerStatus) -> [String] {
    let unready = status.readiness.passes ? nil : status.readiness.description
    func line(_ text: String) -> String {
      "node \(status.id)\(text == unready ? " is not ready" : ""): \(text)"
    }
    return status.health?.problems.flatMap { [line($0.description), "  \($0.remedy)"] }
      ?? ([unready].compactMap(\.self) + status.warnings).map(line)
  }

  private static func json(_ rows: [Row], _ leader: ServerStatus?) -> String {
    Row.json(rows, leader: leader?.id) { writer, row in
      writer.member("id", row.id)
      writer.member("raft_addr", row.address)
      if let error = row.error { writer.member("error", error) }
      if let status = row.status { Self.write(status, to: &writer) }
    }
  }

  private static func write(_ status: ServerStatus, to writer: inout JSONWriter) {
    writer.member("state", "\(status.state)".lowercased())
    writer.member("role", "\(status.role)")
    writer.member("term", status.term.rawValue)
    writer.member("leader", status.leader)
    writer.member("cluster", status.cluster?.description)
    writer.member("last_log_index", status.lastLogIndex?.rawValue)
    writer.member("committed", status.committed?.rawValue)
    writer.member("applied", status.applied?.rawValue)
    writer.member("snapshot", status.snapshot?.rawValue)
    writer.member("machine_version", status.machineVersion)
    writer.member("machine_version_max", status.machineVersionMax)
    writer.member("build", status.build)
    writer.member("cluster_name", status.clusterName)
    writer.member("ready", status.readiness.passes)
    writer.member("readiness", status.readiness.description)
    writer.member("warnings", status.warnings)
    writer.member("failures_tolerated", status.failuresTolerated)
    if let health = status.health { Self.write(health, to: &writer) }
    writer.member("members") { writer in
      writer.array(status.members) { writer, peer in
        writer.object { writer in
          writer.member("id", peer.member.id)
          writer.member("raft_addr", peer.member.address)
          writer.member("role", "\(peer.member.role)")
          writer.member("voter", peer.isVoter)
          writer.member("zone", peer.member.zone)
          writer.member("lag", peer.lag)
          writer.member("trouble", peer.trouble)
        }
      }
    }
  }

  private static func write(_ health: ServerHealth, to writer: inout JSONWriter) {
    writer.member("problems") { writer in
      writer.array(health.problems) { writer, problem in
        writer.object { writer in
          writer.member("kind", problem.kind)
          writer.member("affects_writes", problem.affectsWrites)
          writer.member("description", problem.description)
          writer.member("remedy", problem.remedy)
        }
      }
    }
    for (name, latency) in [
      ("sync", health.sync), ("commit", health.commit), ("apply", health.apply),
    ] {
      writer.member(name) { writer in
        writer.object { writer in
          writer.member("count", latency.count)
          writer.member("median_us", latency.median.flatMap { Int(exactly: ($0 * 1e6).rounded()) })
          writer.member(
            "p99_us", latency.percentile99.flatMap { Int(exactly: ($0 * 1e6).rounded()) })
        }
      }
    }
    writer.member("failed_writes", health.failedWriteCount)
    writer.member("last_backup", health.lastBackup)
    writer.member("archive_age", health.archiveAge)
    writer.member("data_bytes", health.dataBytes)
    writer.member("free_bytes", health.freeBytes)
  }
}
