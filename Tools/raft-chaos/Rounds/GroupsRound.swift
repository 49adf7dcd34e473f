import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// Runs five servers with many groups of three under random faults.
struct GroupsRound: Sendable {
  let round: Round
  let groups: Int

  private var cluster: ChaosCluster { self.round.cluster }

  /// Runs the round; see ``Round/run()``.
  func run() async throws(Failure) -> Tally {
    let (round, history, ledger) = (self.round, self.round.history, self.round.ledger)
    try await round.begin { await self.cluster.client.request("/create", .null) != nil }
    var load = Workload(
      client: self.cluster.client, history: history, ledger: ledger, seed: round.seed)
    // Most groups are quiescent most of the time, and many requests wait for an election.
    (load.registerClients, load.registers, load.restMax) = (16, 12, 60)
    (load.readsAreStale, load.usesTransactions) = (round.options.readsAreStale, false)
    let loading = Task { [load] in await load.run() }
    defer { loading.cancel() }
    var findings = try await round.injectFaults()
    loading.cancel()
    await loading.value
    guard findings.isEmpty else { return round.end(with: findings) }
    let failures = try await Round.findings { () throws(Failure) in
      try await self.recover()
      findings = try await self.compare(history, ledger, round.tally) + round.checkDatabases()
    }
    return round.end(with: findings + failures)
  }

  /// Ends all faults, and waits until each group has three replicas, no problem, and is quiescent.
  private func recover() async throws(Failure) {
    try await self.cluster.endFaults()
    let start = ContinuousClock.now
    var statuses: [GroupServerStatus?] = []
    do throws(Failure) {
      try await self.cluster.wait(for: "all groups to be well and silent") {
        statuses = []
        for server in self.cluster.servers {
          statuses.append(await self.cluster.client.status(of: server.location.api))
        }
        return statuses.allSatisfy { $0?.awake == 0 && $0?.problem == nil }
          && statuses.reduce(0) { $0 + ($1?.replicas ?? 0) } == 3 * self.groups
          && statuses.reduce(0) { $0 + ($1?.leaders ?? 0) } == self.groups
      }
    } catch {
      throw Failure(error.code, "\(error): \(statuses.map { $0.map { "\($0)" } ?? "no response" })")
    }
    self.round.timeline.report("all groups are well after \(start.duration(to: .now).forPeople)")
  }

  /// Compares the replicas of each group, and their keys with what clients received.
  private func compare(_ history: HistoryLog, _ ledger: Ledger, _ tally: Guarded<Tally>)
    async throws(Failure) -> [String]
  {
    let client = self.cluster.client
    for register in history.registers {
      try await self.cluster.wait(for: "a read of register \(register)") {
        let outcome = await history.read(
          register, .linearizable, byClient: 999, with: client, at: client.anybody)
        return if case .done = outcome { true } else { false }
      }
    }
    var (states, findings) = ([String: [String: ServerClient.StoredValue]](), [String]())
    for server in self.cluster.servers {
      let replicas = try await poll(
        for: "the keys of server \(server.id)", within: ChaosCluster.stepTimeout
      ) {
        await client.keys(at: server.location.api)
      }
      for (group, keys) in replicas {
        tally.withLock { $0.lookups += keys.count }
        if states.updateValue(keys, forKey: group) ?? keys != keys {
          findings.append("the replica of \(group) at server \(server.id) differs from another")
        }
      }
    }
    let all = states.values.reduce(into: [:]) { $0.merge($1) { first, _ in first } }
    return findings + ledger.violations(in: all, from: ledger.mark, to: ledger.mark)
  }
}

extension FaultInjector {
  /// Moves some groups to any three servers, or drains a server for a while.
  func pick(_ kind: FaultKind, _ random: inout SeededGenerator) async {
    let (client, ids) = (self.cluster.client, self.cluster.servers.map(\.number))
    guard kind == .groupMoved else {
      let id = JSON.number(JSONNumber(ids.randomElement(using: &random) ?? 1))
      if await client.request("/drain", id) != nil { self.note(kind, "server \(id.text())") }
      try? await self.cluster.wait(for: "", within: .seconds(10)) {
        await client.request("/resume", id) != nil
      }
      return
    }
    await withDiscardingTaskGroup { group in
      for _ in 0..<8 {
        let number = Int.random(in: 0..<(self.cluster.launch.groups ?? 1), using: &random)
        let servers = Array(ids.shuffled(using: &random).prefix(3))
        group.addTask {
          let body = JSON.array(([number] + servers).map { .number(JSONNumber($0)) })
          if await client.request("/move", body) != nil {
            self.note(kind, "g\(number) to \(servers)")
          }
        }
      }
    }
  }
}

extension ServerClient {
  /// Sends a request to any ``GroupServer``, or to this one; `nil` if it did not succeed.
  func request(
    _ path: String, _ body: JSON, at address: SocketAddress? = nil,
    within limit: Duration = .seconds(10)
  ) async -> JSON? {
    let outcome: Outcome<JSON> = await self.ask(
      path, body.text(), at: address ?? self.anybody, within: limit
    ) { (_: JSON) in ("", false, nil) }
    return if case .done(let result) = outcome { result } else { nil }
  }

  func status(of address: SocketAddress) async -> GroupServerStatus? {
    await self.request("/status", .null, at: address).flatMap {
      GroupServerStatus(JSON.object(["Ok": $0]).jsonBytes())
    }
  }

  /// The keys of a server's replicas, by group.
  func keys(at address: SocketAddress) async -> [String: [String: StoredValue]]? {
    guard
      let body = await self.request("/keys", .null, at: address, within: ChaosCluster.stepTimeout)?
        .jsonBytes()
    else { return nil }
    return try? Dictionary(
      uniqueKeysWithValues: JSONDocument(body).root.members().map { group, keys in
        (
          group,
          try Dictionary(
            uniqueKeysWithValues: keys.elements().map { try Array($0.elements()) }.map {
              (try $0[0].string(), try StoredValue(json: $0[1]))
            })
        )
      })
  }
}
