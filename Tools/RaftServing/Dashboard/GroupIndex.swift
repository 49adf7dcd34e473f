import RaftJSON
import RaftPlatform
import RaftService

/// The groups of all hosts, those with problems first; the page gets a few at a time.
struct GroupIndex: Sendable {
  /// How many groups a host is asked for.
  static let countMax = 100_000
  static let pageSize = 15

  /// Each group with the text that a search looks at.
  private var groups: [(group: HostStatus.Group, text: String)] = []
  private var count = 0
  private var problemCount = 0
  /// When each host was asked.
  private var times: [Instant] = []

  /// Takes for each group the worst report; among equal ones that of its leader, or of another replica.
  ///
  /// Without any report, the groups stay as they were.
  mutating func merge(_ details: [ClusterPicture.Details]) {
    let (hosts, times) = (details.compactMap(\.host), details.filter { $0.host != nil }.map(\.time))
    guard !hosts.isEmpty, times != self.times else { return }
    var chosen: [String: (group: HostStatus.Group, order: Int)] = [:]
    for host in hosts {
      for group in host.groups {
        let order = group.rank.0 * 3 + (group.leader == host.id ? 0 : group.applied != nil ? 1 : 2)
        if order < chosen[group.name]?.order ?? .max { chosen[group.name] = (group, order) }
      }
    }
    self.groups = chosen.values.map(\.group).sorted { $0.rank < $1.rank }
      .map { ($0, "\($0.name)\n\($0.problem ?? "")".lowercased()) }
    self.count = max(self.groups.count, hosts.map(\.groupCount).max() ?? 0)
    self.problemCount = self.groups.count { $0.group.problem != nil }
    self.times = times
  }

  /// `nil` until a host has named its groups.
  func page(search: String, offset: Int, at now: Instant) -> JSONFields? {
    guard let oldest = self.times.min() else { return nil }
    let matches = search.lowercased().withCString { word in
      search.isEmpty ? self.groups : self.groups.filter { strstr($0.text, word) != nil }
    }
    let offset = max(0, min(offset, matches.count - 1)) / Self.pageSize * Self.pageSize
    let rows = matches[offset...].prefix(Self.pageSize).map(\.group).map { group -> JSONFields in
      let state =
        group.isUnavailable
        ? "unavailable" : group.problem != nil ? "degraded" : group.isSilent ? "idle" : "active"
      return [
        "name": group.name, "state": state, "servers": group.servers.map(\.description),
        "leader": group.leader?.description, "applied": group.applied?.rawValue,
        "problem": group.problem,
      ]
    }
    return [
      "count": self.count, "known": self.groups.count, "problems": self.problemCount,
      "matches": matches.count, "offset": offset, "page_size": Self.pageSize,
      "age": (now - oldest).json, "rows": rows,
    ]
  }
}
