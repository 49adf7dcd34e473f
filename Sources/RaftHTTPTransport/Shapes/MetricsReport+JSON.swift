internal import Raft
public import RaftJSON

extension MetricsReport: JSONShape {
  /// Writes the report.
  public func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("running_state") { writer in
        if let failure = self.failure {
          writer.variant("Err", failure)
        } else {
          writer.variant("Ok", JSON.null)
        }
      }
      writer.member("id", self.id)
      if self.role != .replica { writer.member("role", self.role) }
      writer.member("current_term", self.vote.term.rawValue)
      writer.member("vote", self.vote)
      writer.member("last_log_index", self.lastLogIndex?.rawValue)
      writer.member("local_committed", self.committed)
      writer.member("cluster_committed", self.clusterCommitted)
      writer.member("committed", self.committed)
      writer.member("last_applied", self.applied)
      writer.member("snapshot", self.snapshot)
      writer.member("purged", self.purged)
      writer.member("state", String(describing: self.state))
      writer.member("current_leader", self.leader)
      writer.member("millis_since_quorum_ack", self.millisecondsSinceQuorumAcknowledged)
      writer.member("last_quorum_acked", self.quorumAcknowledgedAt?.nanoseconds)
      writer.member("membership_config", self.effectiveMembership)
      writer.member("committed_membership_config", self.committedMembership)
      self.writePeers("heartbeat", to: &writer) { $0.acknowledgedAt?.nanoseconds }
      self.writePeers("replication", to: &writer) { $0.matched }
      self.writeFaults(to: &writer)
      if let cluster = self.cluster { writer.member("cluster", cluster) }
      writer.member("has_quorum_contact", self.hasQuorumContact)
      if let entry = self.removedAt { writer.member("removed_at", entry) }
      if let target = self.transferTarget { writer.member("transfer_target", target) }
      self.writeDivergences(to: &writer)
      if let fault = self.storageTrouble { writer.member("storage_trouble", fault) }
      if self.machineVersion > 1 { writer.member("machine_version", self.machineVersion) }
      if let pause = self.pause { writer.member("apply_pause", pause) }
      self.writeClockSkews(to: &writer)
      let replaced = (self.rows ?? []).filter { $0.replacedBy != nil }
      guard !replaced.isEmpty else { return }
      writer.member("replaced") { writer in
        writer.object { writer in
          for peer in replaced { writer.member(String(peer.id.rawValue), peer.replacedBy) }
        }
      }
    }
  }

  /// The peers and the node itself, in order.
  private var rows: [Peer]? {
    self.peers.map { ($0 + [self.own].compactMap(\.self)).sorted { $0.id < $1.id } }
  }

  private func writePeers(
    _ name: String, to writer: inout JSONWriter, _ value: (Peer) -> (some JSONWritable)?
  ) {
    writer.member(name) { writer in
      guard let rows = self.rows else {
        writer.null()
        return
      }
      writer.object { writer in
        for peer in rows { writer.member(String(peer.id.rawValue), value(peer)) }
      }
    }
  }

  private func writeFaults(to writer: inout JSONWriter) {
    let faults = (self.rows ?? []).compactMap { peer in
      peer.trouble.map { (id: peer.id, text: $0) }
    }
    guard !faults.isEmpty else { return }
    writer.member("replication_troubles") { writer in
      writer.object { writer in
        for fault in faults { writer.member(String(fault.id.rawValue), fault.text) }
      }
    }
  }

  private func writeClockSkews(to writer: inout JSONWriter) {
    guard !self.clockSkews.isEmpty else { return }
    if !self.clockSkews[0].isCertain { writer.member("clocks_undecided", true) }
    writer.member("clock_skews_ms") { writer in
      writer.object { writer in
        for skew in self.clockSkews {
          writer.member(
            String(skew.node.rawValue),
            Int(clamping: skew.offset.attoseconds / Duration.milliseconds(1).attoseconds))
        }
      }
    }
  }

  /// Reads a report.
  public init(json: JSONNode) throws(JSONError) {
    let running = try JSONVariant(json["running_state"])
    self.failure = running.name == "Ok" ? nil : try NodeFailure(json: try running.required())
    self.id = try json.member("id", as: NodeID.self)
    self.role = try json.optional("role", as: Member.Role.self) ?? .replica
    self.vote = try json.member("vote", as: Vote.self)
    self.lastLogIndex = try json.optional("last_log_index").map { node throws(JSONError) in
      LogIndex(try node.ordinal())
    }
    self.committed = try json.optional("committed", as: LogID.self)
    self.clusterCommitted = try json.optional("cluster_committed", as: LogID.self)
    self.applied = try json.optional("last_applied", as: LogID.self)
    self.snapshot = try json.optional("snapshot", as: LogID.self)
    self.purged = try json.optional("purged", as: LogID.self)
    self.state = try Self.states.value(of: json["state"])
    self.leader = try json.optional("current_leader", as: NodeID.self)
    self.millisecondsSinceQuorumAcknowledged = try json.optional(
      "millis_since_quorum_ack", as: UInt64.self)
    self.quorumAcknowledgedAt = try json.optional("last_quorum_acked", as: UInt64.self)
      .map(Timestamp.init(nanoseconds:))
    self.effectiveMembership = try json.member("membership_config", as: LoggedMembership.self)
    self.committedMembership = try json.member(
      "committed_membership_config", as: LoggedMembership.self)
    let peers = try Self.peers(
      heartbeats: json.optional("heartbeat"), replication: json.optional("replication"),
      faults: json.optional("replication_troubles"), replaced: json.optional("replaced"))
    // Servers of the first release do not list themselves.
    let id = self.id
    self.own = peers?.first { $0.id == id }
    self.peers = peers?.filter { $0.id != id }
    self.removedAt = try json.optional("removed_at", as: LogID.self)
    self.transferTarget = try json.optional("transfer_target", as: NodeID.self)
    self.divergences = try Self.divergences(json.optional("state_divergences"))
    self.storageTrouble = try json.optional("storage_trouble")?.string()
    self.cluster = try json.optional("cluster", as: ClusterID.self)
    self.hasQuorumContact = try json.optional("has_quorum_contact")?.bool() ?? false
    self.pause = try json.optional("apply_pause")?.string()
    guard let skews = try json.optional("clock_skews_ms") else { return }
    var offsets: [NodeID: Duration] = [:]
    for (name, value) in try skews.members() {
      offsets[try NodeID(name: name, of: skews)] = .milliseconds(try value.int())
    }
    self.clockSkews = offsets.map { ClockSkew(node: $0, offset: $1) }.sorted { $0.node < $1.node }
    guard try json.optional("clocks_undecided")?.bool() == true else { return }
    for index in self.clockSkews.indices { self.clockSkews[index].isCertain = false }
  }

  /// Joins the tables by node number.
  private static func peers(
    heartbeats: JSONNode?, replication: JSONNode?, faults: JSONNode?, replaced: JSONNode?
  ) throws(JSONError) -> [Peer]? {
    guard heartbeats != nil || replication != nil else { return nil }
    var peers: [NodeID: Peer] = [:]
    if let heartbeats {
      for (name, value) in try heartbeats.members() {
        let id = try NodeID(name: name, of: heartbeats)
        let time = try UInt64?(json: value).map(Timestamp.init(nanoseconds:))
        peers[id] = Peer(id: id, matched: nil, acknowledgedAt: time)
      }
    }
    if let replication {
      for (name, value) in try replication.members() {
        let id = try NodeID(name: name, of: replication)
        let matched = try LogID?(json: value)
        peers[id, default: Peer(id: id, matched: nil, acknowledgedAt: nil)].matched = matched
      }
    }
    if let faults {
      for (name, value) in try faults.members() {
        let id = try NodeID(name: name, of: faults)
        peers[id]?.trouble = try value.string()
      }
    }
    if let replaced {
      for (name, value) in try replaced.members() {
        let id = try NodeID(name: name, of: replaced)
        let incarnation = try Incarnation(json: value)
        peers[id, default: Peer(id: id, matched: nil, acknowledgedAt: nil)].replacedBy = incarnation
      }
    }
    return peers.values.sorted { $0.id < $1.id }
  }

  private static let states = JSONCaseNames<ServerState>(words: [
    "Learner": .learner, "Follower": .follower, "Candidate": .candidate, "Leader": .leader,
    "Shutdown": .shutdown,
  ])
}
