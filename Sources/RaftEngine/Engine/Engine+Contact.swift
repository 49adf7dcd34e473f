extension Engine {
  /// The header of a message from this node to that one.
  ///
  /// It names the receiver's incarnation once that is known, so that a node whose data was replaced
  /// rejects the message.
  @inline(__always)
  package func contact(to id: NodeID) -> Contact {
    var incarnation = self.effective?.incarnation(of: id)
    if incarnation == nil, !self.leaderships.isEmpty, let index = self.leaderships[0].index(of: id)
    {
      incarnation = self.leaderships[0].progress[index].incarnation
    }
    return Contact(
      cluster: self.cluster, sender: self.id, senderIncarnation: self.incarnation, receiver: id,
      receiverIncarnation: incarnation, leadershipRule: self.effective?.terms.leadershipRule)
  }

  /// Why a message with this header must be rejected; `nil` if it is accepted.
  @inline(__always)
  package func rejection(of contact: Contact) -> ContactRefusal? {
    guard contact.protocolVersion <= Contact.currentProtocolVersion else {
      return .unknownProtocol(
        version: contact.protocolVersion, newestKnown: Contact.currentProtocolVersion)
    }
    guard contact.receiver == self.id else {
      return .wrongNode(meant: contact.receiver, reached: self.id)
    }
    guard contact.sender != self.id else { return .ownMessage(self.id) }
    if let meant = contact.receiverIncarnation, let reached = self.incarnation, meant != reached {
      return .wrongIncarnation(meant: meant, reached: reached)
    }
    if let theirs = contact.cluster, let ours = self.cluster, theirs != ours {
      return .wrongCluster(theirs: theirs, ours: ours)
    }
    if let theirs = contact.leadershipRule, let ours = self.effective?.terms.leadershipRule,
      theirs != ours
    {
      return .wrongLeadershipRule(theirs: theirs, ours: ours)
    }
    return nil
  }
}
