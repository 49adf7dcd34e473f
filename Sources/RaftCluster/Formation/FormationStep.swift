import Raft

/// The next step of a server that is not a member, after a round of discovery with all its peers.
///
/// A cluster is bootstrapped only if all peers respond that they are empty, and only by one of
/// them. Its membership names their incarnations. An incarnation belongs to one cluster for ever,
/// and any two clusters of the same peers need a common one for their majorities unless one of them
/// has lost its majority's disks. So at most one of them can commit.
enum FormationStep: Hashable, Sendable {
  typealias Response = (address: String, result: Result<DiscoveryMessage, TransportError>)

  case bootstrap([Member])
  /// Ask this leader to be added.
  case join(Member)
  case wait(WaitReason)
  /// These peers belong to a cluster of which no log is left.
  ///
  /// They reject every other cluster. A second bootstrap with the same cluster ID would reuse log
  /// positions that a late message of the first one may still fill.
  case abandoned([NodeID])

  /// How many rounds in a row must come to this step.
  ///
  /// Members outside the peer list need time to announce their cluster, and the responses of one
  /// round may be from before and after a bootstrap.
  var rounds: Int {
    switch self {
    case .bootstrap, .abandoned: 4
    case .join, .wait: 1
    }
  }

  /// Decides by the responses of all peers, and the discovery messages of members that are no
  /// peers.
  init(_ own: DiscoveryMessage, _ responses: [Response], others: [DiscoveryMessage]) {
    let messages = responses.compactMap { try? $0.result.get() }
    let found = (messages + others.filter { !own.isStranger($0) }).filter { $0.cluster != nil }
    let objections = found.map { other -> String? in
      guard own.cluster != other.cluster else { return nil }
      let confirmed = responses.filter { (try? $0.result.get().cluster) == other.cluster }
      return own.objection(to: other, confirmed: confirmed.map(\.address))
    }
    let members = zip(found, objections).filter { $1 == nil }.map(\.0)
    if members.isEmpty, case let objection?? = objections.first {
      self = Self.conflict(objection)
    } else if !members.isEmpty, messages.count == responses.count,
      !(members + [own]).contains(where: { $0.hasLog || $0.leader != nil })
    {
      self = .abandoned(Set(members.map(\.member.id)).sorted())
    } else if !members.isEmpty || own.cluster != nil {
      self = Self.joining(
        own, members, empty: (messages + [own]).filter { $0.cluster == nil }.map(\.member.id))
    } else if messages.count < responses.count {
      let reasons = responses.compactMap { address, result -> String? in
        guard case .failure(let error) = result else { return nil }
        // A network error already says which peer cannot be reached.
        if case .unreachable(let reason) = error, reason.hasPrefix("\(address) ") { return reason }
        return "\(address) (\(error))"
      }
      self = .wait(.init(.notice, "waiting for peers", reasons.joined(separator: ", ")))
    } else {
      self = Self.forming(own, messages)
    }
  }

  private static func joining(
    _ own: DiscoveryMessage, _ members: [DiscoveryMessage], empty: [NodeID]
  )
    -> FormationStep
  {
    let led = members.filter { $0.leader != nil && own.cluster ?? $0.cluster == $0.cluster }
    guard let first = led.first, let leader = first.leader else {
      if let lost = members.lazy.compactMap(\.lostMajority).first { return .wait(.majority(lost)) }
      // A removed server does not look for that itself.
      for other in members
      where other.hasHistory && !other.isJoining && !other.voters.contains(other.member.id) {
        let lost = other.voters.filter(empty.contains)
        if !lost.isEmpty, !Redundancy(of: other.voters, where: { !lost.contains($0) }).works() {
          return .wait(.majority(lost))
        }
      }
      // Nor does one that was still joining; its membership may be old, so any member knows better.
      let new = empty + members.map(\.member.id)
      for other in members where other.hasHistory && members.allSatisfy(\.isJoining) {
        let lost = other.voters.filter(new.contains)
        if Redundancy(of: other.voters, where: new.contains).works() {
          return .wait(.majority(lost))
        }
      }
      if let other = members.first(where: { $0.leader != nil }) {
        return .conflict("this server and \(other.member) belong to different clusters")
      }
      let found = members.min { $0.member.id < $1.member.id }.map { " of \($0.member)" } ?? ""
      return .wait(.init(.notice, "waiting for a leader", "the cluster\(found) has no leader"))
    }
    guard let other = led.first(where: { $0.cluster != first.cluster }) else {
      return .join(leader)
    }
    return .conflict("\(first.member) and \(other.member) belong to different clusters")
  }

  private static func forming(_ own: DiscoveryMessage, _ messages: [DiscoveryMessage])
    -> FormationStep
  {
    if let other = messages.first(where: { $0.peers != own.peers }) {
      return .conflict(
        "\(other.member) has the peers \(other.peers), and this server \(own.peers): "
          + "give all servers the same peers")
    }
    if let other = messages.first(where: { $0.name != own.name }) {
      return .conflict(
        "\(other.member) has \(other.nameText), and this server \(own.nameText): "
          + "give all servers the same cluster name")
    }
    // The name of a service may lead to this server alone until the others have started.
    if own.peers.count == 1, own.peers[0] != own.member.address.lowercased(),
      Self.isHostName(own.peers[0])
    {
      return .wait(.sharedName(own.peers[0]))
    }
    if let rebuilt = messages.first(where: \.hadData) {
      let reason = "the data of \(rebuilt.member) was corrupt, and no peer has a copy"
      return .wait(.init(.error, "no cluster to rebuild from", reason))
    }
    // Two addresses may lead to one server.
    var servers: [DiscoveryMessage] = []
    for message in messages.sorted(by: { $0.member.id < $1.member.id }) {
      if let last = servers.last?.member, last.id == message.member.id {
        guard last.incarnation != message.member.incarnation else { continue }
        return .conflict(
          "\(last.address) and \(message.member.address) both have the node ID \(last.id): "
            + "list the peers in the same order, or give them different IDs, and empty their "
            + "directories, which keep the IDs")
      }
      servers.append(message)
    }
    let restoring = servers.filter { $0.backup != nil }
    if restoring.isEmpty, let finder = servers.first(where: { $0.formerBackups != nil }) {
      let reason: String = """
        all peers are empty, but \(finder.member) has backups of their cluster in \
        \(finder.formerBackups ?? ""): bring the data directories back, or restore a backup; \
        to begin anew, move those backups aside and restart
        """
      return .wait(.init(.error, "no empty cluster is formed", reason))
    }
    if let other = restoring.first(where: { $0.backup != restoring[0].backup }) {
      return .conflict("\(restoring[0].member) and \(other.member) have different backups")
    }
    if let holder = restoring.first, restoring.allSatisfy(\.member.staysLearner) {
      return .conflict("only the learner \(holder.member) has the backup: give it to a voter")
    }
    guard let first = (restoring.isEmpty ? servers : restoring).first(where: \.canBootstrap) else {
      return .conflict(
        "no peer can bootstrap: they are witnesses or learners, or have voted in a lost cluster")
    }
    guard first.member.id == own.member.id, first.member.incarnation == own.member.incarnation
    else { return .wait(.init(.info, "waiting for the bootstrap", "by \(first.member)")) }
    return .bootstrap(servers.map(\.member).filter { !$0.staysLearner })
  }

  private static func isHostName(_ address: String) -> Bool {
    address.contains(where: \.isLetter) && !address.hasPrefix("[")
      && !address.hasPrefix("localhost:")
  }

  private static func conflict(_ reason: String) -> FormationStep {
    .wait(.init(.error, "peers disagree", reason))
  }
}
