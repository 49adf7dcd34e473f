import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing

// Each check waits for a state that a correct cluster reaches and keeps, so none can be missed.
extension Deployment {
  var isOfHosts: Bool { self.site.options.shared.groups != nil }

  /// Starts all servers, and waits until they are a cluster with its groups.
  func form() async throws(Failure) {
    try await self.start(self.servers)
    try await self.waitUntilReady()
    if self.isOfHosts { try await self.request("/create", .null) }
    try await self.waitForWrites("in the new cluster")
  }

  /// Waits until all servers that shall run are ready.
  func waitUntilReady() async throws(Failure) {
    try await self.wait(for: "the servers of \(self.label) to be ready") {
      await self.unreadiness(of: self.running)
    }
  }

  /// Repeats a call of `RaftHost` at any server until it succeeds.
  func request(_ path: String, _ body: JSON) async throws(Failure) {
    try await self.wait(for: "\(path) \(body.text()) in \(self.label)") {
      let outcome: ServerClient.Outcome<JSON> = await self.clients.client.ask(
        path, body.text(), at: self.clients.client.anybody, within: .seconds(10)
      ) { (_: JSON) in ("the server is unavailable", false, nil) }
      return if case .done = outcome { nil } else { "\(outcome)" }
    }
  }

  /// Waits until each group, and the directory of hosts, has acknowledged a new write.
  func waitForWrites(_ circumstance: String) async throws(Failure) {
    var groups = Array(0..<self.clients.groups)
    try await self.wait(for: "writes \(circumstance)") {
      groups = await self.clients.write(groups: groups)
      return groups.isEmpty ? nil : "\(self.label) acknowledges none in the groups \(groups)"
    }
    if self.isOfHosts { try await self.request("/write-directory", .null) }
  }

  /// Runs `raftctl` with the address of any running server, and then these options.
  func raftctl(_ words: [String], _ options: [String] = []) async throws(Failure) -> Report {
    let address = self.running.randomElement()?.raft ?? self.addresses[0]
    return try await self.site.raftctl(words + [ChaosEnvironment.name(of: address)] + options)
  }

  /// Waits until `raftctl status` shows all servers as voters without problems; returns the leader.
  @discardableResult
  func waitForLeader() async throws(Failure) -> Server {
    var leader: Server?
    try await self.wait(for: "a healthy status of \(self.label)") {
      let report = try await self.raftctl(["status"], ["--format", "json"])
      let names = self.servers.map { ChaosEnvironment.name(of: $0.raft) }
      let name = try? Self.healthyLeader(inStatus: report.output, of: names)
      leader = self.servers.first { ChaosEnvironment.name(of: $0.raft) == name }
      return report.code == .done && leader != nil ? nil : report.text
    }
    return leader ?? self.servers[0]
  }

  /// The leader's part of the output of `raftctl status`.
  static func leader(inStatus json: String) throws -> JSONNode? {
    let root = try JSONDocument(Array(json.utf8)).root
    guard let leader = try root.optional("leader")?.uint64() else { return nil }
    return try root["nodes"].elements().first { try $0["id"].uint64() == leader }
  }

  /// The address of the leader, if its members are voters without problems at exactly these
  /// addresses.
  static func healthyLeader(inStatus json: String, of addresses: [String]) throws -> String? {
    guard let node = try Self.leader(inStatus: json) else { return nil }
    let members = try node["members"].elements()
    let isHealthy =
      try members.map { try $0["raft_addr"].string() }.sorted() == addresses.sorted()
      && members.allSatisfy { try $0["voter"].bool() && $0.optional("trouble") == nil }
    return isHealthy ? try node["raft_addr"].string() : nil
  }

  /// Waits until the cluster is healthy, and compares each replica with the ledger.
  ///
  /// No client may write meanwhile.
  func verify() async throws(Failure) {
    try await self.waitUntilReady()
    try await self.waitForWrites("at the end of the round")
    try await self.waitForLeader()
    if self.isOfHosts {
      try await self.wait(for: "the groups of \(self.label) to have no problem") {
        let report = try await self.raftctl(["groups"])
        return report.code == .done ? nil : report.text
      }
    }
    var groups: [String: [[String: ServerClient.StoredValue]]] = [:]
    let wanted = self.isOfHosts ? 3 : self.servers.count
    try await self.wait(for: "the keys of \(self.label)") {
      groups = [:]
      for server in self.servers {
        guard let replicas = await self.clients.replicas(at: server.api) else {
          return "\(server.id) does not list them"
        }
        for (name, keys) in replicas { groups[name, default: []].append(keys) }
      }
      return groups.first { $0.value.count != wanted }.map {
        "\($0.key) has \(counted($0.value.count, "replica"))"
      }
    }
    let violations = self.clients.ledger.violations(inReplicas: Array(groups.values))
    guard violations.isEmpty else {
      throw Failure(.failed, "in \(self.label), \(violations.joined(separator: "; "))")
    }
  }
}

extension Report {
  /// Output and complaint of a program.
  var text: String { self.output + (self.note ?? "") }
}
