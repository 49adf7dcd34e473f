import RaftCommandLine
import RaftConcurrency
import RaftService

/// The subcommands that change the leader, the members and the replicas of a running cluster.
struct MemberSubcommands {
  let options: OperatorOptions

  func transfer(to target: NodeID?) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      let leader = try await client.transferLeadership(to: target)
      return self.report("server \(leader) leads", json: "{\"leader\":\(leader)}")
    }
  }

  func remove(_ id: NodeID) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      guard try await client.removeMember(id) else {
        throw Failure(.noMatch, "server \(id) is not a member; nothing was changed")
      }
      return self.report("server \(id) is removed", json: "{\"removed\":\(id)}")
    }
  }

  func changeRole(of id: NodeID, toVoter: Bool) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      try await Self.finding { try await client.changeRole(of: id, toVoter: toVoter) }
      return self.report(
        "server \(id) is a \(toVoter ? "voter" : "learner")",
        json: "{\"\(toVoter ? "promoted" : "demoted")\":\(id)}")
    }
  }

  func setDraining(_ isDraining: Bool, of id: NodeID) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      try await Self.finding { try await client.setDraining(isDraining, of: id) }
      return self.report(
        "server \(id) \(isDraining ? "has no replicas" : "is no longer drained")",
        json: "{\"\(isDraining ? "drained" : "resumed")\":\(id)}")
    }
  }

  func removeGroup(_ name: String) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      guard try await client.removeGroup(name) else {
        throw Failure(.noMatch, "there is no group '\(name)', or its removal had begun before")
      }
      return self.report("the group '\(name)' is removed", json: "{\"removed\":true}")
    }
  }

  func rebalance(_ atOnce: Int?, _ perSecond: Int?, until stop: Promise<ExitCode>)
    async throws(Failure) -> Report
  {
    try await self.options.connectToAny { client in
      var count = 0
      while stop.current == nil {
        let (moves, isDone) =
          try await client
          .rebalance(movesAtOnce: atOnce, movesPerSecond: perSecond)
        count += moves
        guard !isDone else {
          return self.report(
            "the replicas are spread after \(counted(count, "move"))", json: "{\"moves\":\(count)}")
        }
        Output.writeError("\(counted(count, "move")) so far\n")
      }
      throw Failure(stop.current ?? .interrupted, "interrupted after \(counted(count, "move"))")
    }
  }

  func skip(_ item: String, in group: String?) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      guard let timer = try await Self.finding({ try await client.skip(item, in: group) }) else {
        return self.report("\(item) is skipped", json: "{\"skipped\":true}")
      }
      return self.report(
        "\(item) is skipped, and \(timer.fate)",
        json: "{\"skipped\":true,\"timer_removed\":\(timer.isRemoved)}")
    }
  }

  func canStop(_ id: NodeID) async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      let result = try await Self.finding { try await client.canStop(id) }
      guard result.passes else {
        throw Failure(.failed, "do not stop server \(id): \(result)".printable)
      }
      return self.report("server \(id) can be stopped", json: "{\"can_stop\":\(id)}")
    }
  }

  /// Gives a request for something that does not exist its own exit status.
  private static func finding<Value>(_ request: () async throws -> Value) async throws -> Value {
    do { return try await request() } catch let error as ClusterError where error.kind == .notFound
    {
      throw Failure(.noMatch, error.message.printable)
    }
  }

  private func report(_ text: String, json: String) -> Report {
    Report(output: (self.options.format == .json ? json : text.printable) + "\n")
  }
}
