import RaftPlatform
import RaftSockets

extension ServerCore {
  /// Ends connections that wait for a request if nearly all are in use, so that other clients get
  /// in.
  ///
  /// The address with the most connections loses some: idle ones first, and first those that have
  /// waited for longest. One search serves several new connections.
  func makeRoom() {
    // The listener leaves some descriptors free, which the process needs for its files.
    let descriptors = Int(clamping: raft_descriptor_limit())
    let most = min(self.configuration.connections, descriptors / 4 * 3)
    guard self.connections.count > most - most / 16 else { return }
    guard self.expected == 0 else {
      self.expected -= 1
      return
    }
    self.expected = most / 64
    typealias Candidate = (rank: (Int, Int, Int), served: ServerConnection)
    let candidates = self.connections.values.lazy.filter(\.phase.awaitsRequest)
      .map { served -> Candidate in
        let rank = (
          -served.share.connections, served.phase.isIdle ? 0 : 1, served.load.waitsSince
        )
        return (rank, served)
      }
    for candidate in candidates.sorted(by: { $0.rank < $1.rank }).prefix(self.expected + 1) {
      candidate.served.evict()
    }
  }

  /// The other connection with much to read whose client has been reading for longest.
  func slowestReader(beside reader: ServerConnection) -> ServerConnection? {
    self.connections.values.lazy
      .filter { $0.phase.isSendingRest && $0.load.heldBytes > 0 && $0 !== reader }
      .min { $0.load.waitsSince < $1.load.waitsSince }
  }
}
