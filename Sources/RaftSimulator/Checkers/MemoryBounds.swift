import RaftEngine

/// What an engine keeps in memory stays within what its configuration and its world allow.
struct MemoryBounds {
  let configuration: EngineConfiguration
  let nodeCount: Int
  /// The most bytes that one append carries.
  let appendBytesMax: Int

  /// What a node has under way, beside the engine.
  struct Usage {
    /// Entries in its log, those in a snapshot alone not counted.
    let entryCount: Int
    /// Requests that it has not responded to.
    let requestCount: Int
    /// Writes that its disk has not reported as durable.
    let writeCount: Int
    /// Reads whose time had not run out when the last one was asked for.
    let readCount: Int
  }

  func check(_ load: EngineLoad, _ around: Usage, node: NodeID) throws(Finding) {
    let window = self.configuration.appendWindow
    try self.require(
      load.inflightMax, atMost: window == 0 ? PeerFlowControl.windowMax : window,
      "appends in flight to a peer, as many as the window allows", node)
    // An append leaves as long as there is room for one byte.
    try self.require(
      load.inflightBytesMax, atMost: self.configuration.inflightBytesMax + self.appendBytesMax - 1,
      "bytes in flight to a peer", node)
    try self.require(
      load.snapshotsSent, atMost: self.configuration.snapshotsSentMax,
      "snapshots in flight to peers", node)
    // A stretch has one entry at least.
    try self.require(load.runCount, atMost: around.entryCount, "stretches of its log", node)
    // Removed members may be tracked for a while, so the bound is the number of all nodes.
    try self.require(load.peerCount, atMost: self.nodeCount, "peers that it tracks", node)
    try self.require(load.readCount, atMost: around.readCount, "reads that wait", node)
    // What waits for a write is the response to a request, or one vote request for each peer; a
    // candidate asks under its newest write alone, but earlier ones wait until the disk reports.
    try self.require(
      load.heldCount, atMost: around.requestCount + self.nodeCount * around.writeCount,
      "commands that wait for its disk", node)
  }

  private func require(
    _ count: Int, atMost most: Int, _ what: String, _ node: NodeID
  ) throws(Finding) {
    guard count > most else { return }
    throw Finding(.memoryBounds, "node \(node) keeps \(count) \(what); the bound is \(most)")
  }
}
