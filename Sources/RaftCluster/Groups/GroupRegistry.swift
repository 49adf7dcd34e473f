package import Raft
package import RaftCollections
import RaftSessions
package import Synchronization

/// The state machine that lists all groups and the servers of their replicas; all hosts replicate
/// it.
///
/// Hosts must agree on which replicas exist, even after crashes and lost disks. So the registry
/// records the desired placement, and each host follows it. After a move or a loss, a group is
/// ``unsettled`` until its leader has made the Raft membership match the assignments.
///
/// Invariant: only the registry creates and removes replicas, and it gives each an incarnation that
/// is never used again. So a replica that was removed or lost cannot come back empty under its old
/// identity.
///
/// Version 2 adds zones, servers that take no replicas, and versions of the groups' state machine.
/// It comes into force with the first use of one of these.
///
/// Version 3 can replace a group. A *successor* is filled while the group still serves, and one
/// entry then gives the name to the successor. The former group becomes the *predecessor*, and is
/// removed. Hosts withhold the new group from callers until the predecessor can no longer serve, so
/// a name never has two groups in service.
package struct GroupRegistry: SynchronousStateMachine, RecoveringMachine, Codable {
  /// A server that has registered.
  struct Server: Hashable, Sendable, Codable {
    /// The incarnation of the server's store, which changes when its data is lost.
    var store: UInt64
    /// The number of groups that have a replica assigned to the server.
    var replicaCount = 0
    /// Whether the server's replicas are being moved away, so that it gets no new ones.
    var isDraining = false

    private enum CodingKeys: String, CodingKey {
      case store, isDraining
      case replicaCount = "seatCount"
    }
  }

  /// Identifies a group that has changed.
  package struct Change: Hashable, Sendable, Codable {
    package let name: String
    package let number: UInt64
  }

  /// How many of the most recent changes are kept at most.
  ///
  /// The changes are replicated state, so only a test that runs all hosts in its own process may
  /// lower this.
  package static let changesMax = Atomic(2048)

  /// The groups by name, including those that are being removed.
  package private(set) var groups = SortedMap<String, Group>()
  /// The successor or the predecessor of each name that has one.
  ///
  /// It is `nil` instead of empty, so that the encoding stays as it was before version 3.
  private var counterparts: SortedMap<String, Group>?
  /// The names of the groups whose memberships may differ from their assignments; the values are
  /// unused.
  package private(set) var unsettled = SortedMap<String, Bool>()
  /// A counter that grows with each change of a group; its upper 32 bits count unsafe recoveries.
  package private(set) var revision: UInt64 = 0
  /// The state machine version with which new groups start; `nil` if it was never raised.
  package private(set) var machineVersion: Int?
  /// The registered servers, by node ID.
  private(set) var servers = SortedMap<UInt64, Server>()
  /// The profiles of servers, by node ID; `nil` until the first one is set.
  private var profiles: SortedMap<UInt64, Profile>?
  /// The last number that was given to a group.
  package private(set) var lastNumber: UInt64 = 0
  /// The most recent changes, one per revision, so that hosts need not compare all groups.
  private(set) var changes: [Change] = []

  package init() {}

  /// Returns a server's profile, or the default one if it has none.
  package func profile(of server: NodeID) -> Profile {
    self.profiles?[server.rawValue] ?? Profile()
  }

  /// Returns the changes after a revision; `nil` if they are no longer kept, or it is in the
  /// future.
  package func changes(after revision: UInt64) -> [Change]? {
    revision <= self.revision && self.revision - revision <= self.changes.count
      ? self.changes.suffix(Int(self.revision - revision)) : nil
  }

  /// Returns the incarnation of a server's store; `nil` if the server has not registered.
  package func store(of server: NodeID) -> Incarnation? {
    self.servers[server.rawValue].map { Incarnation($0.store) }
  }

  package func isDraining(_ server: NodeID) -> Bool {
    self.servers[server.rawValue]?.isDraining == true
  }

  /// Returns whether any group still needs a replica on this server, even one that is moving away.
  package func needs(_ server: NodeID) -> Bool {
    self.servers[server.rawValue]?.replicaCount ?? 0 > 0
      || self.unsettled.contains {
        self.groups[$0.key]?.leaving.contains { $0.server == server } == true
      }
  }

  package mutating func apply(_ command: Command, in context: ApplyContext) -> Response {
    do { guard try self.perform(command) else { return .unchanged } } catch {
      return .rejected(error)
    }
    switch command {
    case .create, .stage: return .created(self.lastNumber)
    default: return .done
    }
  }

  /// Prepares for service after an unsafe recovery or a restore, in which entries may have been
  /// lost.
  ///
  /// It skips the group numbers and incarnations that the lost entries may have given out.
  package mutating func continueAfterRecovery(at index: LogIndex) {
    // The index derives from the time, and so distinguishes two recoveries of the same copy. Group
    // numbers have 40 bits.
    self.lastNumber = max(self.lastNumber + 1 << 24, index.rawValue >> 14)
    self.revision += 1 << 32 + index.rawValue % 4096
    // Lost entries may have completed a replacement. Forget all counterparts, so that hosts set
    // their replicas aside.
    self.counterparts = nil
    // Invalidate the founders' incarnations. Otherwise a founder that deleted its replica after a
    // move that is now forgotten would bootstrap the group again. The list cannot be emptied,
    // because a group without founders counts as reserved for a restore.
    for (name, group) in self.groups {
      self.groups[name]?.founders = group.founders.map { .init(server: $0.server, number: 0) }
    }
  }

  /// Carries out a command, and returns whether it changed anything.
  private mutating func perform(_ command: Command) throws(ClusterError) -> Bool {
    switch command {
    case .register(let server, let store):
      guard self.servers[server.rawValue]?.store != store else { return false }
      self.servers[server.rawValue, default: Server(store: store)].store = store
      self.noteLoss(of: server)
    case .create(let name, let chosen, let count, let avoided, let isRestored):
      guard let known = self.groups[name] else {
        return try self.create(name, on: chosen, count: count, avoiding: avoided, isRestored)
      }
      guard !known.isBeingRemoved else { throw Self.isBeingRemoved(name) }
      return false
    case .move(let name, let servers):
      let group = try self.group(name)
      try self.check(servers, keeping: group.assignments.map(\.server))
      guard Set(servers) != Set(group.assignments.map(\.server)) else { return false }
      self.move(group, named: name, to: servers)
    case .remove(let name, let number):
      guard let group = self.groups[name], !group.isBeingRemoved,
        number ?? group.number == group.number
      else { return false }
      self.put(self.beginningRemoval(of: group, named: name), named: name, isSettled: true)
    case .drain(let server, let isDraining, let avoided):
      try self.drain(server, isDraining, avoiding: avoided)
    case .forget(let server):
      guard !self.needs(server) else {
        throw ClusterError(.invalid, "server \(server) has replicas: drain it first")
      }
      self.profiles?[server.rawValue] = nil
      guard self.servers.removeValue(forKey: server.rawValue) != nil else { return false }
      self.noteLoss(of: server)
    case .renew(let name, let assignment):
      // The other replicas must be a majority, so that they can commit the membership change.
      guard let group = self.groups[name], group.assignments.contains(assignment),
        group.assignments.count > 2,
        self.unsettled[name] == nil
      else { return false }
      self.replace(assignment.server, in: group, named: name)
    case .settle(let name, let revision):
      guard var group = self.groups[name], group.revision == revision, self.unsettled[name] != nil
      else { return false }
      group.leaving = []
      group.lost = []
      group.arriving = []
      self.put(group, named: name, isSettled: true)
    case .rebuilt(let name, let revision):
      guard self.groups[name]?.revision == revision else { return false }
      self.groups[name]?.lost = []
    case .leave(let name, let assignment):
      if self.predecessor(of: name)?.leaving.contains(assignment) == true {
        self.removeReplica(on: assignment.server, ofPredecessorOf: name)
        return true
      }
      guard let group = self.groups[name], group.isBeingRemoved,
        group.leaving.contains(assignment)
      else { return false }
      self.replace(assignment.server, in: group, named: name)
    case .describe(let server, let profile, let avoided):
      self.profiles = self.profiles ?? SortedMap()
      self.profiles?[server.rawValue] = profile
      if profile.isExcluded { self.moveReplicas(of: server, avoiding: avoided) }
    case .raise(let version, let includesExisting):
      self.machineVersion = max(version, self.machineVersion ?? 1)
      for (name, var group) in self.groups
      where includesExisting && group.machineVersion ?? 1 < version {
        group.machineVersion = version
        self.put(group, named: name, isSettled: self.unsettled[name] == nil)
      }
    case .stage(let name, let after, let avoided):
      try self.stage(name, after: after, avoiding: avoided)
    case .swap(let name, let number):
      return try self.swap(name, to: number)
    case .discard(let name, let number):
      guard self.successor(of: name)?.number == number else { return false }
      self.putCounterpart(nil, named: name)
    }
    return true
  }

  /// Returns the group with this name; throws `notFound` if there is none, or it is being removed.
  package func group(_ name: String) throws(ClusterError) -> Group {
    guard let group = self.groups[name], !group.isBeingRemoved else {
      throw ClusterError(.notFound, "there is no group '\(name)'")
    }
    return group
  }

  /// Returns a copy of the group in which all replicas are leaving, which starts its removal.
  private func beginningRemoval(of group: Group, named name: String) -> Group {
    var removed: Group = group
    // During a move the registry does not know the voters, so every replica must be deleted.
    removed.harmlessCount = self.unsettled[name] == nil ? group.assignments.count / 2 : 0
    removed.leaving = group.assignments + group.leaving
    removed.assignments = []
    removed.founders = []
    return removed
  }

  // MARK: Replacing

  /// The successors and predecessors, by the names of their groups.
  package var allCounterparts: SortedMap<String, Group> { self.counterparts ?? SortedMap() }

  /// Creates an empty successor on the group's servers, and discards any earlier successor.
  private mutating func stage(_ name: String, after: UInt64?, avoiding avoided: [NodeID])
    throws(ClusterError)
  {
    let group: Group = try self.group(name)
    guard max(group.number, self.successor(of: name)?.number ?? 0) <= after ?? .max else {
      // The newer successor may be the client's own, if the response with its number was lost.
      throw ClusterError(
        .invalid,
        "a later replacement or creation of it has taken over, or a response was lost: repeat if "
          + "nobody else restores it")
    }
    guard self.predecessor(of: name) == nil else {
      throw ClusterError(
        .unavailable,
        "its last replacement waits for its former servers: start or remove those that are down")
    }
    self.putCounterpart(nil, named: name)
    self.lastNumber += 1
    let servers: [NodeID] = group.servers(preferringAllBut: avoided)
    let successor = Group(
      number: self.lastNumber, assignments: servers.map { self.newAssignment(on: $0) },
      founders: [], revision: self.revision + 1, machineVersion: self.machineVersion,
      inheritedLineage: group.lineage)
    self.putCounterpart(successor, named: name)
  }

  /// Gives the name to the successor with this number; returns `false` if that has already
  /// happened.
  private mutating func swap(_ name: String, to number: UInt64) throws(ClusterError) -> Bool {
    let group: Group = try self.group(name)
    guard group.number != number else { return false }
    guard var successor = self.successor(of: name), successor.number == number else {
      throw ClusterError(.notFound, "the restored copy of it was discarded")
    }
    let predecessor: Group = self.beginningRemoval(of: group, named: name)
    // The version may have been raised since the successor was staged.
    successor.machineVersion = [successor, group].compactMap(\.machineVersion).max()
    self.putCounterpart(predecessor, named: name)
    self.put(successor, named: name, isSettled: true)
    return true
  }

  /// Notes that a server's replica of the predecessor is gone.
  ///
  /// The predecessor is forgotten once too few replicas remain to commit anything.
  private mutating func removeReplica(on server: NodeID, ofPredecessorOf name: String) {
    guard var predecessor = self.predecessor(of: name),
      predecessor.leaving.contains(where: { $0.server == server })
    else { return }
    predecessor.leaving.removeAll { $0.server == server }
    let isHarmless: Bool = predecessor.leaving.count <= predecessor.harmlessCount ?? 0
    self.putCounterpart(isHarmless ? nil : predecessor, named: name)
  }

  /// Sets or removes the successor or predecessor of a name, and records that as a change.
  ///
  /// A removal records the number of the removed group, so that hosts can delete its replicas.
  private mutating func putCounterpart(_ counterpart: Group?, named name: String) {
    guard let changed: Group = counterpart ?? self.counterparts?[name] else { return }
    var all: SortedMap<String, Group> = self.allCounterparts
    all[name] = counterpart
    self.counterparts = all.isEmpty ? nil : all
    self.noteChange(of: changed.number, named: name)
  }

  // MARK: Placing

  /// Creates a group on the chosen servers, and adds the best other servers until there are
  /// `count`.
  private mutating func create(
    _ name: String, on chosen: [NodeID], count: Int, avoiding avoided: [NodeID], _ isRestored: Bool
  ) throws(ClusterError) -> Bool {
    var servers = chosen
    while servers.count < count,
      let next = self.bestServer(beside: servers, of: count, avoiding: avoided)
    {
      servers.append(next)
    }
    guard servers.count >= count else {
      throw ClusterError(
        .unavailable, "a group needs \(count) servers, and \(servers.count) take replicas")
    }
    try self.check(servers, keeping: [])
    self.lastNumber += 1
    // The first assigned replica bootstraps the group, and so becomes its leader. Rotate that role
    // among the servers that are not avoided.
    let present = servers.filter { !avoided.contains($0) }.sorted()
    if !isRestored, !present.isEmpty {
      let first = present[Int(self.lastNumber % UInt64(present.count))]
      servers = [first] + servers.filter { $0 != first }
    }
    let assignments = servers.map { self.newAssignment(on: $0) }
    let group = Group(
      number: self.lastNumber, assignments: assignments, founders: isRestored ? [] : assignments,
      revision: self.revision + 1, machineVersion: self.machineVersion)
    self.put(group, named: name, isSettled: true)
    return true
  }

  /// Throws unless the servers are distinct, and each that is not in `kept` may take a new replica.
  private func check(_ servers: [NodeID], keeping kept: [NodeID]) throws(ClusterError) {
    guard !servers.isEmpty, Set(servers).count == servers.count else {
      throw ClusterError(.invalid, "a group needs at least one server, and each only once")
    }
    for id in servers where !kept.contains(id) {
      guard let server = self.servers[id.rawValue] else { throw Self.hasNotJoined(id) }
      guard !server.isDraining else { throw ClusterError(.invalid, "server \(id) is drained") }
      guard !self.profile(of: id).isExcluded else {
        throw ClusterError(.invalid, "server \(id) is a learner, or was removed as dead")
      }
    }
  }

  /// Starts or stops draining a server; starting throws unless all its replicas can be moved.
  private mutating func drain(_ server: NodeID, _ isDraining: Bool, avoiding avoided: [NodeID])
    throws(ClusterError)
  {
    guard self.servers[server.rawValue] != nil else { throw Self.hasNotJoined(server) }
    if isDraining { try self.checkSuccessors(of: server) }
    self.servers[server.rawValue]?.isDraining = isDraining
    if isDraining { self.moveReplicas(of: server, avoiding: avoided) }
  }

  /// Moves each replica of a server to another server, as far as one is available.
  private mutating func moveReplicas(of server: NodeID, avoiding avoided: [NodeID]) {
    for (name, group) in self.groups where group.servers.contains(server) {
      guard let successor = self.successor(of: server, in: group.servers, avoiding: avoided) else {
        continue
      }
      self.move(group, named: name, to: group.servers.map { $0 == server ? successor : $0 })
    }
  }

  /// Assigns a group to these servers, and marks the replicas on all others as leaving.
  private mutating func move(_ group: Group, named name: String, to servers: [NodeID]) {
    var group = group
    let known = group.assignments + group.leaving
    group.arriving += servers.filter { id in !known.contains { $0.server == id } }
    group.assignments = servers.map { id in
      known.first { $0.server == id } ?? self.newAssignment(on: id)
    }
    group.leaving = known.filter { !servers.contains($0.server) }
    self.put(group, named: name, isSettled: false)
  }

  /// Notes that all replicas on a server are gone.
  private mutating func noteLoss(of server: NodeID) {
    for (name, group) in self.groups { self.replace(server, in: group, named: name) }
    for (name, _) in self.allCounterparts { self.removeReplica(on: server, ofPredecessorOf: name) }
  }

  /// Notes that a server's replica of a group is gone.
  ///
  /// If the replica is still assigned, it gets a new incarnation, and starts again empty.
  private mutating func replace(_ server: NodeID, in group: Group, named name: String) {
    guard (group.assignments + group.leaving).contains(where: { $0.server == server }) else {
      return
    }
    var group = group
    group.leaving.removeAll { $0.server == server }
    if !group.lost.contains(server) { group.lost.append(server) }
    group.assignments = group.assignments.map {
      $0.server == server ? self.newAssignment(on: server) : $0
    }
    self.put(group, named: name, isSettled: group.isBeingRemoved)
  }

  /// Returns an assignment with a new incarnation, which derives from the store and the revision.
  ///
  /// It differs from all earlier ones on that server, because each change raises the revision.
  private func newAssignment(on server: NodeID) -> ReplicaAssignment {
    let store = self.servers[server.rawValue]?.store ?? 0
    return ReplicaAssignment(
      server: server, number: Self.assignmentNumber(in: store, at: self.revision))
  }

  /// Returns the incarnation of a replica that is assigned to this store at this revision.
  static func assignmentNumber(in store: UInt64, at revision: UInt64) -> UInt64 {
    [store, revision].map(\.littleEndian).withUnsafeBytes(Fingerprint.of)
  }

  /// Stores a changed group, raises the revision, and updates the servers' replica counts.
  ///
  /// A group that is being removed is dropped once too few replicas remain to commit anything.
  private mutating func put(_ group: Group, named name: String, isSettled: Bool) {
    // Discard the successor. It shares its group's servers, and cannot follow a move or a lost
    // disk.
    if !isSettled || group.isBeingRemoved, self.successor(of: name) != nil {
      self.putCounterpart(nil, named: name)
    }
    var group = group
    self.noteChange(of: group.number, named: name)
    if !isSettled { group.revision = self.revision }
    for assignment in self.groups[name]?.assignments ?? [] {
      self.servers[assignment.server.rawValue]?.replicaCount -= 1
    }
    for assignment in group.assignments {
      self.servers[assignment.server.rawValue]?.replicaCount += 1
    }
    self.groups[name] = group.leaving.count <= group.harmlessCount ?? -1 ? nil : group
    self.unsettled[name] = isSettled ? nil : true
  }

  /// Raises the revision, and appends the group to ``changes``; a full list loses its older half.
  private mutating func noteChange(of number: UInt64, named name: String) {
    self.revision += 1
    let changesMax = Self.changesMax.load(ordering: .relaxed)
    if self.changes.count == changesMax { self.changes.removeFirst(changesMax / 2) }
    self.changes.append(Change(name: name, number: number))
  }
}
