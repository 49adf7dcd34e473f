import RaftService

extension ClusterPicture {
  struct Problem: Equatable {
    /// How it is related to writes that fail or are slow.
    enum Rank: Comparable {
      /// It can be their reason.
      case cause
      /// It follows from a cause, if there is one.
      case consequence
      case unrelated

      init(ofKind kind: String) {
        switch kind {
        case "not_ready", "writes_failing", "slow_commits", "groups_unavailable", "groups_troubled",
          "timers_failing":
          self = .consequence
        case "placement", "clock", "repaired", "disk_filling", "certificate_expiring",
          "states_differ", "effects_failing", "effects_held", "backup_failing", "archive_behind",
          "snapshot_failing":
          self = .unrelated
        default: self = .cause
        }
      }
    }

    let rank: Rank
    /// Whether writes fail or are slow because of it.
    let isCritical: Bool
    let text: String
    let remedy: String
    /// The servers that report it.
    var reporters: [NodeID] = []
  }

  /// The problems that the servers report, and those that only an observer sees; causes first.
  var problems: [Problem] {
    var problems = self.observedProblems
    for server in self.responding {
      for problem in Self.problems(of: server) {
        let index = problems.firstIndex { $0.text == problem.text && $0.remedy == problem.remedy }
        if index == nil { problems.append(problem) }
        problems[index ?? problems.count - 1].reporters.append(server.status.id)
      }
    }
    return problems.sorted { ($0.rank, $0.isCritical ? 0 : 1) < ($1.rank, $1.isCritical ? 0 : 1) }
  }

  /// Why a member does not count as responding; `nil` if it does, or is being asked for the first time.
  func silence(of member: Member) -> String? {
    guard !self.responding.contains(where: { $0.status.id == member.id }) else { return nil }
    if let failure = self.failures[member.address] { return failure }
    let since = self.servers[member.id]?.time ?? self.learnedAt[member.id] ?? self.start
    return self.now - since < Self.lifetime ? nil : "\(member.address) sends no response"
  }

  private var observedProblems: [Problem] {
    let silent = self.members.map(\.member).compactMap { member in
      self.silence(of: member).map { (id: member.id, reason: $0) }
    }
    guard !self.responding.isEmpty else {
      let reason = silent.first?.reason ?? self.seeds.compactMap { self.failures[$0] }.first
      guard reason != nil || self.now - self.start >= Self.lifetime else { return [] }
      let remedy: String =
        "check that the servers run, that this machine reaches their raft ports, and "
        + "that the credentials are an operator's"
      return [
        Problem(
          rank: .cause, isCritical: true,
          text: "no server responds" + (reason.map { ": \($0)" } ?? ""),
          remedy: Self.extend(remedy, forSilence: reason ?? ""))
      ]
    }
    var problems: [Problem] = []
    let isComplete = self.responding.count + silent.count >= self.members.count
    let unreached = self.leader == nil ? self.responding.map(\.status).unreachedLeader : nil
    let isLeaderless = self.leader == nil && unreached == nil && isComplete
    if isLeaderless {
      problems.append(
        Problem(
          rank: .consequence, isCritical: true,
          text: "no leader with a majority was found" + (self.isHost ? " for the registry" : ""),
          remedy: "an election takes a few seconds; if this lasts, start or reconnect a majority "
            + "of the voters, and use 'raftctl recover' only if they are lost for good"))
    }
    problems += silent.map { id, reason in
      let remedy =
        if let unreached {
          "check the route from this machine: \(unreached)"
        } else if isLeaderless {
          // Nobody could remove it.
          "start it, or check the network"
        } else {
          "start it, or check the network; if it is lost for good, replace it and run "
            + (self.isHost ? "'raftctl drain \(id) ADDR' and " : "") + "'raftctl remove \(id) ADDR'"
        }
      return Problem(
        rank: .cause, isCritical: isLeaderless, text: "node \(id) does not respond: \(reason)",
        remedy: unreached == nil ? Self.extend(remedy, forSilence: reason) : remedy)
    }
    for peer in self.leader?.members ?? [] where self.silence(of: peer.member) == nil {
      guard let fault = peer.trouble else { continue }
      problems.append(
        Problem(
          rank: .consequence, isCritical: false,
          text: "node \(peer.member.id) is not up to date: \(fault)",
          remedy: "if this lasts, read its log, and check the network from the leader to it"))
    }
    for seed in self.unknownSeeds.sorted()
    where !self.members.contains(where: { $0.member.address == seed }) {
      guard let failure = self.failures[seed] else { continue }
      problems.append(
        Problem(
          rank: .unrelated, isCritical: false, text: "a given address is of no member: \(failure)",
          remedy: "check the addresses on the command line"))
    }
    return problems
  }

  /// Puts the hint at a blocking call first, since the other steps can remove a server that is alive.
  private static func extend(_ remedy: String, forSilence reason: String) -> String {
    CallSummary.hint(forSilence: reason).map { "\($0); otherwise \(remedy)" } ?? remedy
  }

  private static func problems(of server: Server) -> [Problem] {
    let status = server.status
    var problems = (status.health?.problems ?? []).map {
      Problem(
        rank: .init(ofKind: $0.kind), isCritical: $0.affectsWrites, text: $0.description,
        remedy: $0.remedy)
    }
    if status.health == nil {
      let remedy = "read the server's log; its release names no remedies"
      if !status.readiness.passes {
        problems.append(
          Problem(
            rank: .consequence, isCritical: true, text: "not ready: \(status.readiness)",
            remedy: remedy))
      }
      problems += status.warnings.map {
        Problem(rank: .unrelated, isCritical: false, text: $0, remedy: remedy)
      }
      if let host = server.details?.host, host.problemCount > 0 {
        problems.append(
          Problem(
            rank: .consequence, isCritical: host.groups.first?.isUnavailable == true,
            text: "groups with a problem: \(host.problemCount)", remedy: "see the list of groups"))
      }
    }
    if let failure = server.details?.failure {
      problems.append(
        Problem(
          rank: .unrelated, isCritical: false,
          text: "groups or effects cannot be listed: \(failure)",
          remedy: "if this lasts, read the server's log, or give a longer --timeout"))
    }
    return problems
  }
}
