extension RaftNode {
  /// Lets a peer that lost entries which it had acknowledged start again, once; call it on the
  /// leader.
  ///
  /// The leader reports such a peer as `PeerTrouble.lostData`. Find out first what happened to its
  /// disk: until the peer has caught up, one copy fewer exists than writers expect. Committed
  /// entries stay committed.
  ///
  /// - Throws: ``LogReversionError`` if another node leads, or the peer lost nothing.
  public func allowLogReversion(of peer: NodeID) async throws(LogReversionError) {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Void, LogReversionError>, Never>) in
      self.core.send(ReversionRequest(peer: peer, reply: continuation))
    }
    try result.get()
  }
}
