package import Raft
package import RaftSockets

extension Contact {
  /// Why a message cannot be from the sender that it names; `nil` if it can.
  ///
  /// - Parameter identity: The peer as its certificate names it; `nil` if the connection is plain.
  package func rejectionReason(to identity: PeerIdentity?) -> String? {
    guard let identity, !identity.mayBe(self.sender.rawValue) else { return nil }
    if let remark = identity.nonMemberReason {
      return "the message is from node \(self.sender), but \(remark)"
    }
    let named =
      identity.member.map { "member \($0)" }
      ?? identity.name.map { "'\($0)', which is not a member of this cluster" } ?? "nobody"
    return "the message is from node \(self.sender), but the certificate names \(named)"
  }
}
