public import Raft

// What the library records about servers in the metadata of a membership; see FORMATS.md.
extension Member {
  package static let zoneKey = "raft.zone"
  package static let preferredLeaderKey = "raft.preferred-leader"
  package static let learnerKey = "raft.learner"
  static let deadVotersKey = "raft.dead-voters"
  static let formerAddressesKey = "raft.former-members"

  /// The zone that the server was given, in lower case; `nil` if it has none.
  public var zone: String? { self.metadata[Self.zoneKey] }

  package var isPreferredLeader: Bool { self.metadata[Self.preferredLeaderKey] != nil }

  /// Whether the server has asked to stay a learner, or was demoted by an operator.
  var staysLearner: Bool {
    get { self.metadata[Self.learnerKey] != nil }
    set { self.metadata[Self.learnerKey] = newValue ? "1" : nil }
  }
}

/// A member that was removed as dead, and is admitted again if it returns.
package struct DeadVoter: Hashable, Sendable {
  /// How many are remembered; the oldest is forgotten first.
  static let countMax = 16

  package let id: NodeID
  let incarnation: Incarnation
  let address: String
  /// Whether it returns as a permanent learner, since it had no vote or a learner took its vote.
  let isReplaced: Bool

  /// Whether this is the same server with the same data; a copy would have another address.
  func matches(_ member: Member) -> Bool {
    self.id == member.id && self.incarnation == member.incarnation
      && self.address.lowercased() == member.address.lowercased()
  }
}

extension Membership {
  /// Whether the member has no vote, and gets none unless it is promoted.
  package func isPermanentLearner(_ id: NodeID) -> Bool {
    guard let member = self.member(id) else { return false }
    return member.staysLearner && !member.isPromotedWhenCaughtUp && !self.isVoter(id)
  }

  /// Whether the member votes, or will when it has caught up, as after the loss of its disk.
  func shallVote(_ id: NodeID) -> Bool {
    self.isVoter(id) || self.member(id)?.isPromotedWhenCaughtUp == true
  }

  /// The members that were last removed as dead, oldest first.
  package var deadVoters: [DeadVoter] {
    let text = self.members.lazy.compactMap { $0.metadata[Member.deadVotersKey] }.first
    let words = (text ?? "").split(separator: " ")
    return stride(from: 0, through: words.count - 4, by: 4).compactMap { start in
      guard let id = UInt64(words[start]), let number = UInt64(words[start + 1]),
        !self.isMember(NodeID(id))
      else { return nil }
      return DeadVoter(
        id: NodeID(id), incarnation: Incarnation(number), address: String(words[start + 2]),
        isReplaced: words[start + 3] == "learner")
    }
  }

  /// The addresses of servers that were or may have been removed, in lower case; `nil` without a record.
  var formerAddresses: [String]? {
    self.members.compactMap { $0.metadata[Member.formerAddressesKey] }.max { $0.count < $1.count }
      .map { $0.split(separator: " ").map(String.init) }
  }
}

extension [Member] {
  /// The members with the last 32 of these addresses of former members.
  func recording(former addresses: [String]) -> [Member] {
    var seen: Set<String> = []
    let last = addresses.reversed().filter { seen.insert($0).inserted }.prefix(32)
    let text = last.reversed().joined(separator: " ")
    return self.map { member in
      var member = member
      member.metadata[Member.formerAddressesKey] = text
      return member
    }
  }

  /// The members with this list of dead voters; each has it, since any of them may leave.
  func recording(_ voters: [DeadVoter]) -> [Member] {
    let entries = voters.suffix(DeadVoter.countMax).map {
      "\($0.id.rawValue) \($0.incarnation.rawValue) \($0.address) \($0.isReplaced ? "learner" : "voter")"
    }
    return self.map { member in
      var member = member
      member.metadata[Member.deadVotersKey] = entries.isEmpty ? nil : entries.joined(separator: " ")
      return member
    }
  }
}

extension [String?] {
  /// Whether one zone has most of these servers; a server without a zone shares none.
  package var hasZoneMajority: Bool {
    self.contains { zone in
      let count = self.count { $0 == zone }
      return zone != nil && count > 1 && count * 2 > self.count
    }
  }
}
