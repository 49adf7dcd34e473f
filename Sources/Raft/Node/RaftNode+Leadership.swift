extension RaftNode {
  /// This node under one leadership; see ``RaftNode/asLeader()``.
  ///
  /// When the leadership is over, every request through this handle is rejected with `notLeader`,
  /// even if the node leads again under another one. So a decision made under one leadership never
  /// takes effect under another.
  public struct Leadership: Sendable {
    @usableFromInline let node: RaftNode

    /// The term and the node, which identify the leadership.
    public let leaderID: LeaderID

    /// Whether the node still leads under this leadership, as far as it knows.
    public var isCurrent: Bool {
      let metrics = self.node.metrics
      return metrics.state == .leader && metrics.vote.leader == self.leaderID
    }

    /// The send time of the newest message that a quorum has responded to; `nil` if the leadership
    /// is over.
    public var lastQuorumContact: Timestamp? {
      let metrics = self.node.metrics
      guard metrics.state == .leader, metrics.vote.leader == self.leaderID else { return nil }
      return metrics.quorumAcknowledgedAt
    }

    /// Replicates a command under this leadership; see ``RaftNode/write(_:)``.
    ///
    /// - Throws: ``WriteError``; ``WriteError/notLeader(_:)`` if the leadership is over.
    @inlinable
    public func write(_ command: Machine.Command) async throws(WriteError) -> Machine.Response {
      try await self.node.write(command, boundTo: self.leaderID)
    }

    /// Replicates several commands under this leadership; see ``RaftNode/write(contentsOf:)``.
    ///
    /// - Throws: ``WriteError``; ``WriteError/notLeader(_:)`` if the leadership is over.
    @inlinable
    public func write(
      contentsOf commands: [Machine.Command]
    ) async throws(WriteError) -> [Machine.Response] {
      try await self.node.write(contentsOf: commands, boundTo: self.leaderID)
    }

    /// Submits a command to be replicated under this leadership; see
    /// ``RaftNode/submit(_:responder:)``.
    ///
    /// - Throws: ``WriteError`` if the command is not taken. If the leadership is over, the
    ///   responder gets ``WriteError/notLeader(_:)``.
    @inlinable
    public func submit(
      _ command: Machine.Command, responder: (@Sendable (WriteProgress) -> Void)? = nil
    ) throws(WriteError) {
      try self.node.submit(command, responder: responder, boundTo: self.leaderID)
    }

    /// Writes a blank entry under this leadership; see ``RaftNode/writeBarrier()``.
    ///
    /// - Throws: ``WriteError``; ``WriteError/notLeader(_:)`` if the leadership is over.
    @discardableResult
    public func writeBarrier() async throws(WriteError) -> LogID {
      try await self.node.writeBarrier(boundTo: self.leaderID)
    }

    /// Waits until the machine shows everything that any leader acknowledged before the call, calls
    /// the body with it, and returns the body's result; see ``RaftNode/linearizableRead(_:)``.
    ///
    /// - Parameters:
    ///   - policy: How the leader makes sure that it still leads.
    ///   - body: Reads the machine; it should be quick.
    /// - Throws: ``ReadError``; ``ReadError/notLeader(_:)`` if the leadership was over before.
    public func read<Value: Sendable>(
      _ policy: ReadPolicy = .readIndex, _ body: @escaping @Sendable (Machine) -> Value
    ) async throws(ReadError) -> Value {
      try await self.node.linearizableRead(policy, boundTo: self.leaderID)
      return try await self.node.inspect(body)
    }

    /// Changes the members or the voters of the cluster under this leadership; see
    /// ``RaftNode/changeMembership(_:removedVoters:if:)``.
    ///
    /// - Parameters:
    ///   - change: The change.
    ///   - removedVoters: What becomes of voters that the change takes the vote from.
    ///   - expected: The entry of the membership that the change is meant for; `nil` for any.
    /// - Throws: ``MembershipChangeError``; ``MembershipChangeError/notLeader(_:)`` if the
    ///   leadership was over before, in which case nothing was changed.
    @discardableResult
    public func changeMembership(
      _ change: MembershipChange, removedVoters: RemovedVoters = .leave, if expected: LogID? = nil
    ) async throws(MembershipChangeError) -> MembershipReceipt {
      try await self.node.changeMembership(
        change, removedVoters: removedVoters, if: expected, boundTo: self.leaderID)
    }

    /// Transfers this leadership; see ``RaftNode/transferLeadership(to:within:)``.
    ///
    /// - Throws: ``TransferError``; ``TransferError/notLeader(_:)`` if the leadership is already
    ///   over.
    @discardableResult
    public func transferLeadership(
      to target: NodeID? = nil, within limit: Duration? = nil
    ) async throws(TransferError) -> NodeID {
      try await self.node.transferLeadership(to: target, within: limit, boundTo: self.leaderID)
    }
  }

  /// This node under its present leadership.
  ///
  /// - Throws: ``ReadError/notLeader(_:)`` with the leader, if known, when this node does not lead;
  ///   ``ReadError/stopped(_:)`` if it does not run.
  public func asLeader() throws(ReadError) -> Leadership {
    let metrics = self.metrics
    if let failure = metrics.failure { throw .stopped(failure) }
    guard metrics.state == .leader else { throw .notLeader(self.leader) }
    return Leadership(node: self, leaderID: metrics.vote.leader)
  }
}
