import Raft
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// The subcommand that shows the leader and the progress of each server.
struct StatusSubcommand {
  let client: KVClient
  let format: OutputFormat

  private typealias Server = DiscoveredServer<SocketAddress, MetricsReport>

  /// Asks all given servers, and the members that they know.
  func status() async -> Report {
    var servers = await Server.discover(from: self.client.route.all, id: \.id) { reports in
      reports.flatMap { $0.effectiveMembership.membership?.members ?? [] }.compactMap { member in
        let address = try? member.metadata[NodeInfo.apiKey].map(SocketAddress.init(parsing:))
        return address.map { (member.id, $0) }
      }
    } fetch: {
      try await self.client.metrics(of: $0)
    }
    servers.sort {
      ($0.status?.id.rawValue ?? .max, $0.address.description)
        < ($1.status?.id.rawValue ?? .max, $1.address.description)
    }
    let leader = servers.compactMap(\.status)
      .filter { $0.state == .leader && $0.hasQuorumContact }
      .max { $0.vote.term < $1.vote.term }
    let isHealthy = leader != nil && servers.allSatisfy { $0.status != nil }
    let output =
      switch self.format {
      case .text: Self.table(servers, leader)
      case .json: Self.json(servers, leader)
      }
    return Report(output: output, code: isHealthy ? .done : .failed)
  }

  // MARK: For people

  private static func table(_ servers: [Server], _ leader: MetricsReport?) -> String {
    var rows = [["NODE", "API", "ROLE", "TERM", "LAST", "COMMITTED", "APPLIED", "SNAPSHOT", "LAG"]]
    var notes = ""
    for server in servers {
      let address = server.address.description
      if let error = server.error { notes += "\(error)\n" }
      guard let report = server.status else {
        let members = leader?.effectiveMembership.membership?.members ?? []
        if let id = members.first(where: { $0.metadata[NodeInfo.apiKey] == address })?.id {
          let lag = Self.lag(of: id, behind: leader)
          rows.append(["\(id)", address, "no response", "-", "-", "-", "-", "-", lag])
        } else {
          rows.append(["-", address, "no response"])
        }
        continue
      }
      rows.append([
        "\(report.id)", address, Self.role(of: report), "\(report.vote.term)",
        Self.text(report.lastLogIndex), Self.text(report.committed?.index),
        Self.text(report.applied?.index), Self.text(report.snapshot?.index),
        Self.lag(of: report.id, behind: leader),
      ])
      if report.removedAt != nil { notes += "node \(report.id): removed from the cluster\n" }
      if let fault = report.storageTrouble { notes += "node \(report.id): \(fault)\n" }
      if let pause = report.pause { notes += "node \(report.id): \(pause)\n" }
      if let failure = report.failure { notes += "node \(report.id): \(failure)\n" }
    }
    var output = TextTable.aligned(rows, left: 3)
    if let leader {
      let membership = leader.effectiveMembership.membership
      output += "leader \(leader.id), term \(leader.vote.term), voters "
      output += "\(membership.map(String.init(describing:)) ?? "none")\n"
      if leader.machineVersion > 1 { output += "machine version \(leader.machineVersion)\n" }
      for skew in leader.clockSkews { notes += "\(skew)\n" }
      for peer in leader.peers ?? [] {
        if let problem = peer.trouble { notes += "node \(peer.id) is not up to date: \(problem)\n" }
      }
      for peer in leader.peers ?? [] where peer.replacedBy != nil {
        notes += "node \(peer.id): its data was replaced, it does not count: join it again\n"
      }
      if let record = membership?.unsafeRecovery { notes += "\(record)\n" }
      for divergence in leader.divergences { notes += "\(divergence.explanation)\n" }
    } else {
      output += "no leader with a majority behind it\n"
    }
    return output + notes
  }

  /// The state of the server, and its role if it is a witness.
  private static func role(of report: MetricsReport) -> String {
    guard report.failure == nil else { return "stopped" }
    let state = String(describing: report.state).lowercased()
    return report.role == .witness ? "\(state), witness" : state
  }

  private static func text(_ index: LogIndex?) -> String {
    index.map(String.init(describing:)) ?? "-"
  }

  /// The number of entries of the leader's log that the server lacks, as the leader knows it.
  private static func lag(of id: NodeID, behind leader: MetricsReport?) -> String {
    guard let leader, let last = leader.lastLogIndex else { return "-" }
    if id == leader.id { return "0" }
    guard let peer = leader.peers?.first(where: { $0.id == id }) else { return "-" }
    return peer.knownLag(behind: last).map { String($0) } ?? "-"
  }

  // MARK: For programs

  private static func json(_ servers: [Server], _ leader: MetricsReport?) -> String {
    Server.json(servers, leader: leader?.id) { writer, server in
      writer.member("api_addr", server.address.description)
      if let report = server.status { writer.member("metrics", report) }
      if let error = server.error { writer.member("error", error) }
    }
  }
}
