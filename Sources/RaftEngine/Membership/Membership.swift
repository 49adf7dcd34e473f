/// The members of the cluster and its voters: the content of a membership entry.
///
/// Normally there is one configuration, a set of voters of which a majority decides. A *joint*
/// membership has two, and a decision needs a majority of each (thesis §4.3). Members that no
/// configuration names are learners: they store the log and do not count.
///
/// The value is immutable and cheap to copy. Its `terms` are what all members must agree on besides
/// the members themselves.
public struct Membership: Hashable, Sendable {
  /// What happens to voters that the new configuration does not name, at the end of a joint
  /// membership.
  public enum LeavingRule: Hashable, Sendable {
    /// They stay members, as learners.
    case retain
    /// They are removed from the cluster, except for these, which become learners.
    case drop(except: [NodeID])

    /// The same rule with its ids in order, so that equal rules are equal values.
    fileprivate var sorted: LeavingRule {
      switch self {
      case .retain: .retain
      case .drop(let exceptions): .drop(except: exceptions.sorted())
      }
    }
  }

  /// What all members must agree on, besides the members themselves.
  public struct Terms: Hashable, Sendable {
    /// The cluster's id; `nil` before it is known.
    public var cluster: ClusterID?
    /// Whether one term can have several leaders.
    public var leadershipRule: LeadershipRule
    /// The longest promise that a leader may ask for, in nanoseconds; `nil` if none was agreed, and
    /// then no leader has a lease.
    ///
    /// A restarted voter waits for this time, because it does not remember its promises.
    public var largestPromise: Int64?
    /// The newest protocol feature that all members understand, in the lower 16 bits; the upper
    /// ones hold ``machineVersion``.
    public var featureLevel: UInt32

    /// States what all members agree on.
    public init(
      cluster: ClusterID? = nil, leadershipRule: LeadershipRule = .manyPerTerm,
      largestPromise: Int64? = nil, featureLevel: UInt32 = 1
    ) {
      self.cluster = cluster
      self.leadershipRule = leadershipRule
      self.largestPromise = largestPromise
      self.featureLevel = featureLevel
    }
  }

  private final class Storage: Hashable, Sendable {
    let configurations: [[NodeID]]
    let members: [Member]
    let leavingRule: LeavingRule
    let terms: Terms
    // Stored, because leaders need them in each step.
    let voters: [NodeID]
    let learners: [NodeID]
    let isPartlyNamed: Bool

    init(
      configurations: [[NodeID]], members: [Member], leavingRule: LeavingRule, terms: Terms
    ) {
      self.configurations = configurations
      self.members = members
      self.leavingRule = leavingRule
      self.terms = terms
      let ids = members.map(\.id)
      self.voters = ids.filter { id in configurations.contains { $0.contains(id) } }
      self.learners = ids.filter { id in !configurations.contains { $0.contains(id) } }
      let named = members.indices.count {
        members[$0].incarnation != nil && configurations[0].contains(ids[$0])
      }
      self.isPartlyNamed = named > 0 && named < configurations[0].count
    }

    static func == (left: Storage, right: Storage) -> Bool {
      left === right
        || (left.configurations == right.configurations && left.members == right.members
          && left.leavingRule == right.leavingRule && left.terms == right.terms)
    }

    func hash(into hasher: inout Hasher) {
      hasher.combine(self.configurations)
      hasher.combine(self.members)
    }
  }

  private let storage: Storage

  /// A membership of these configurations and members.
  ///
  /// Order does not matter: voters, members and the rule's exceptions are kept sorted by id.
  ///
  /// - Throws: ``MembershipError`` if there is no configuration or more than two, one is empty, an
  ///   id is named twice, a voter is not among the members, or witnesses alone are a majority.
  public init(
    configurations: [[NodeID]], members: [Member], leavingRule: LeavingRule = .retain,
    terms: Terms = Terms()
  ) throws(MembershipError) {
    guard (1...2).contains(configurations.count) else {
      throw .configurationCount(configurations.count)
    }
    let sortedMembers = members.sorted { $0.id < $1.id }
    for (one, other) in zip(sortedMembers, sortedMembers.dropFirst()) where one.id == other.id {
      throw .duplicateMember(one.id)
    }
    let sortedConfigurations = configurations.map { $0.sorted() }
    for voters in sortedConfigurations {
      guard !voters.isEmpty else { throw .emptyConfiguration }
      for (one, other) in zip(voters, voters.dropFirst()) where one == other {
        throw .duplicateVoter(one)
      }
      var candidates = sortedMembers[...]
      var witnesses: [NodeID] = []
      for voter in voters {
        candidates = candidates.drop { $0.id < voter }
        guard let member = candidates.first, member.id == voter else { throw .unknownVoter(voter) }
        if member.role == .witness { witnesses.append(voter) }
      }
      guard witnesses.count < voters.count / 2 + 1 else { throw .witnessMajority(witnesses) }
    }
    self.storage = Storage(
      configurations: sortedConfigurations, members: sortedMembers,
      leavingRule: leavingRule.sorted, terms: terms)
  }

  /// A membership in which every member is a voter.
  ///
  /// - Throws: ``MembershipError`` as the other initializer does.
  public init(voters members: [Member], terms: Terms = Terms()) throws(MembershipError) {
    try self.init(configurations: [members.map(\.id)], members: members, terms: terms)
  }

  /// The sets of voters, each sorted by id: one, or the old and the new one of a joint membership.
  public var configurations: [[NodeID]] { self.storage.configurations }

  /// Every member, sorted by id.
  public var members: [Member] { self.storage.members }

  /// What happens to voters that the new configuration does not name, at the end of a joint
  /// membership.
  public var leavingRule: LeavingRule { self.storage.leavingRule }

  /// What all members agree on, besides the members themselves.
  public var terms: Terms { self.storage.terms }

  /// Whether each decision needs a majority of two configurations.
  public var isJoint: Bool { self.storage.configurations.count > 1 }

  /// The ids of all voters of all configurations, sorted.
  public var voters: [NodeID] { self.storage.voters }

  /// The ids of the members that no configuration names, sorted.
  public var learners: [NodeID] { self.storage.learners }

  /// Whether any configuration names this node.
  public func isVoter(_ id: NodeID) -> Bool {
    self.storage.voters.contains(id)
  }

  /// Whether this node is a witness.
  public func isWitness(_ id: NodeID) -> Bool {
    self.role(of: id) == .witness
  }

  /// The description of this node; `nil` if it is no member.
  public func member(_ id: NodeID) -> Member? {
    self.index(of: id).map { self.storage.members[$0] }
  }

  // Accessors for the engine's hot path, which avoid copying the members' strings.

  /// Whether it names the incarnations of some voters of its first configuration, but not of all.
  ///
  /// A membership that names none comes from a runtime without incarnations.
  package var isPartlyNamed: Bool { self.storage.isPartlyNamed }

  /// Whether this node is a member.
  package func isMember(_ id: NodeID) -> Bool { self.index(of: id) != nil }

  /// This node's role; `nil` if it is no member.
  package func role(of id: NodeID) -> Member.Role? {
    self.index(of: id).map { self.storage.members[$0].role }
  }

  /// The incarnation of this member that counts; `nil` if none is known, or if it is no member.
  package func incarnation(of id: NodeID) -> Incarnation? {
    self.index(of: id).flatMap { self.storage.members[$0].incarnation }
  }

  /// The member's address; `nil` if it is no member.
  package func address(of id: NodeID) -> String? {
    self.index(of: id).map { self.storage.members[$0].address }
  }

  private func index(of id: NodeID) -> Int? {
    for index in self.storage.members.indices where self.storage.members[index].id == id {
      return index
    }
    return nil
  }

  /// The description of the member with this name; `nil` if there is none.
  public func member(named name: String) -> Member? {
    self.members.first { $0.name == name }
  }

  /// The same membership with other terms.
  package func with(_ terms: Terms) -> Membership {
    Membership(
      storage: Storage(
        configurations: self.configurations, members: self.members, leavingRule: self.leavingRule,
        terms: terms))
  }

  /// The same membership with this incarnation of one member.
  package func binding(_ id: NodeID, to incarnation: Incarnation) -> Membership {
    var members = self.members
    for index in members.indices where members[index].id == id {
      members[index].incarnation = incarnation
    }
    return self.replacingMembers(members)
  }

  /// The same membership with other descriptions of the same members, in the same order and roles.
  func replacingMembers(_ members: [Member]) -> Membership {
    Membership(
      storage: Storage(
        configurations: self.configurations, members: members, leavingRule: self.leavingRule,
        terms: self.terms))
  }

  /// Whether a response from this incarnation counts: the membership names it, or names none.
  package func acceptsIncarnation(_ incarnation: Incarnation?, as id: NodeID) -> Bool {
    guard let named = self.incarnation(of: id) else { return true }
    return named == incarnation
  }

  private init(storage: Storage) {
    self.storage = storage
  }
}

extension Membership: CustomStringConvertible {
  /// `[1,2,3]` for three voters, `[1]&[1,2]+{3}` for a joint membership with learner 3.
  public var description: String {
    let voters = self.configurations
      .map { "[" + $0.map(String.init(describing:)).joined(separator: ",") + "]" }
      .joined(separator: "&")
    let learners = self.learners.map(String.init(describing:)).joined(separator: ",")
    return learners.isEmpty ? voters : "\(voters)+{\(learners)}"
  }
}
