/// A server's tenure as the primary of a shard; it decides which records may be acknowledged.
///
/// It begins with a record without readings. When every replica in sync has that record, all of
/// them have everything that earlier primaries acknowledged, in the same order. A record is
/// acknowledged when every replica in sync has it on its disk, so each of them can be the next
/// primary.
package struct PrimaryEpochState: Equatable, Sendable {
  private struct Progress: Equatable {
    /// The epoch in which it became a member; earlier confirmations do not count.
    let since: Epoch
    var confirmed: UInt64 = 0
  }

  /// The primary.
  package let server: ServerID
  /// The epoch in which the tenure began.
  package let tenure: Epoch
  /// The number of the tenure's first record.
  package let beginning: UInt64
  /// When the ownership of the former primary has certainly ended.
  package let opensAt: Duration
  /// The present assignment.
  package private(set) var assignment: ShardAssignment
  /// The last record on the disks of all replicas for which acknowledgements wait.
  package private(set) var acknowledged: UInt64 = 0
  private var stored: UInt64 = 0
  private var others: [ServerID: Progress] = [:]
  private var admitted: Set<ServerID> = []

  /// Creates a tenure that begins with the record of this number.
  package init(
    of server: ServerID, _ assignment: ShardAssignment, beginning: UInt64, opensAt: Duration
  ) {
    precondition(assignment.primary == server, "\(server) is not the primary of \(assignment)")
    self.server = server
    self.tenure = assignment.tenure
    self.beginning = beginning
    self.opensAt = opensAt
    self.assignment = assignment
    self.assign(assignment)
  }

  /// The present epoch.
  package var epoch: Epoch { self.assignment.epoch }

  /// The servers to which records are sent.
  package var receivers: [ServerID] { self.assignment.members.filter { $0 != self.server } }

  /// Whether records may be acknowledged and readings shown.
  package func isOpen(at now: Duration) -> Bool {
    self.acknowledged >= self.beginning && now >= self.opensAt
  }

  /// Notes a new epoch of the shard within this tenure.
  package mutating func assign(_ assignment: ShardAssignment) {
    precondition(
      assignment.tenure == self.tenure && assignment.primary == self.server,
      "\(assignment) is not of the tenure that began in epoch \(self.tenure)")
    self.assignment = assignment
    var others: [ServerID: Progress] = [:]
    for server in assignment.inSync where server != self.server {
      others[server] = self.others[server] ?? Progress(since: self.tenure)
    }
    var admitted: Set<ServerID> = []
    for replica in assignment.filling {
      guard let known = self.others[replica.server], known.since == replica.since else {
        others[replica.server] = Progress(since: replica.since)
        continue
      }
      others[replica.server] = known
      if self.admitted.contains(replica.server) { admitted.insert(replica.server) }
    }
    self.others = others
    self.admitted = admitted
    self.advance()
  }

  /// Notes that the primary's own disk has all records through this one.
  package mutating func store(through sequence: UInt64) {
    self.stored = max(self.stored, sequence)
    self.advance()
  }

  /// Notes that a replica's disk has the primary's records through this one.
  ///
  /// What an earlier tenure of this server sent does not count: others may have cut it off since, here
  /// and there.
  ///
  /// - Parameter epoch: The epoch in which the records were sent.
  package mutating func confirm(
    by server: ServerID, through sequence: UInt64, askedIn epoch: Epoch
  ) {
    guard var progress = self.others[server], epoch >= max(progress.since, self.tenure) else {
      return
    }
    progress.confirmed = max(progress.confirmed, sequence)
    self.others[server] = progress
    self.advance()
  }

  /// The last record that a replica has confirmed.
  package func confirmed(by server: ServerID) -> UInt64 { self.others[server]?.confirmed ?? 0 }

  /// How many records a replica may lack when acknowledgements begin to wait for it.
  package static let admissionLag: UInt64 = 64

  /// Lets acknowledgements wait for a replica that is being filled and lacks little; returns `true`
  /// once it has all acknowledged records.
  ///
  /// Only then may the primary ask the log to count it as in sync, since other servers rely on
  /// that.
  package mutating func admit(_ server: ServerID) -> Bool {
    guard self.assignment.isFilling(server), self.acknowledged >= self.beginning,
      self.confirmed(by: server) + Self.admissionLag >= self.acknowledged
    else { return false }
    self.admitted.insert(server)
    return self.confirmed(by: server) >= self.acknowledged
  }

  /// Whether acknowledgements wait for the replica although the log does not count it as in sync.
  package func isAdmitted(_ server: ServerID) -> Bool { self.admitted.contains(server) }

  private mutating func advance() {
    var through = self.stored
    for server in self.assignment.inSync where server != self.server {
      through = min(through, self.confirmed(by: server))
    }
    for server in self.admitted { through = min(through, self.confirmed(by: server)) }
    self.acknowledged = max(self.acknowledged, through)
  }
}
