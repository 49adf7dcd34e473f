public import RaftEngine

/// All that a shared log has of a group's replica, apart from its entries.
public struct ReplicaState: Hashable, Sendable {
  /// The group's name.
  public var name: String
  /// The incarnation of the replica.
  public var incarnation: Incarnation
  /// The cluster that it is bound to.
  public var cluster: ClusterID?
  /// Its vote.
  public var vote: Vote?
  /// The last purged position.
  public var purged: LogID?
  /// The last position of its log.
  public var last: LogID?
  /// The last position noted as committed.
  public var committed: LogID?
  /// Whether some of its records are lost.
  public var isCorrupt = false

  /// Creates the state of a new replica.
  public init(name: String, incarnation: Incarnation) {
    (self.name, self.incarnation) = (name, incarnation)
  }
}

extension ByteWriter {
  mutating func write(_ state: ReplicaState?) {
    self.write(presenceOf: state)
    guard let state else { return }
    self.write(text: state.name)
    self.write(state.incarnation)
    self.write(state.cluster)
    self.write(presenceOf: state.vote)
    if let vote = state.vote { self.write(vote) }
    for position in [state.purged, state.last, state.committed] { self.write(position) }
    self.write(flag: state.isCorrupt)
  }
}

extension ByteReader {
  mutating func readReplicaState() throws(CodecError) -> ReplicaState? {
    guard try self.readPresence(of: "a replica") else { return nil }
    var state = ReplicaState(
      name: try self.readText("a group's name"), incarnation: try self.readIncarnation())
    state.cluster = try self.readOptionalClusterID()
    state.vote = try self.readPresence(of: "a vote") ? try self.readVote() : nil
    state.purged = try self.readOptionalLogID()
    state.last = try self.readOptionalLogID()
    state.committed = try self.readOptionalLogID()
    state.isCorrupt = try self.readFlag("a replica's flag")
    return state
  }
}
