/// What an operator asks first: what is at risk, and what is moving.
package struct FleetCondition: Equatable, Sendable {
  /// What the next failure would make worse, in words; the most urgent first.
  package private(set) var risks: [String] = []
  /// What changes by itself, in words.
  package private(set) var moves: [String] = []

  /// Describes a fleet.
  ///
  /// - Parameters:
  ///   - fleet: The configuration.
  ///   - voters: The servers with a vote in the log's cluster; `nil` if that is not known.
  ///   - silent: The servers that do not respond.
  ///   - full: The servers whose disks have no room.
  package init(
    of fleet: FleetConfiguration, voters: [ServerID]?, silent: [ServerID] = [],
    full: [ServerID] = []
  ) {
    self.describeShards(of: fleet)
    if let voters { self.describeVotes(of: voters, silent, in: fleet) }
    if !full.isEmpty {
      self.risks.append("\(Self.servers(full)): the disk is full, and takes no readings")
    }
    self.describeMoves(in: fleet)
  }

  private mutating func describeShards(of fleet: FleetConfiguration) {
    let lost = fleet.shards.filter { $0.primary == nil }
    if !lost.isEmpty {
      let holders = Set(lost.flatMap(\.inSync)).sorted()
      self.risks.append(
        "\(Self.shards(lost)): no readings are stored or found until "
          + "\(Self.servers(holders)) \(holders.count == 1 ? "is" : "are") back")
    }
    let wanted = fleet.parameters.replicas
    for count in 1..<max(wanted, 1) {
      let few = fleet.shards.filter { $0.primary != nil && $0.inSync.count == count }
      if !few.isEmpty { self.risks.append("\(Self.shards(few)): \(count) of \(wanted) replicas") }
    }
  }

  private mutating func describeVotes(
    of voters: [ServerID], _ others: [ServerID], in fleet: FleetConfiguration
  ) {
    let silent = voters.filter { others.contains($0) || fleet.server($0) == nil }
    let spare = (voters.count - 1) / 2 - silent.count
    if !silent.isEmpty {
      self.risks.append(
        silent.count == 1
          ? "server \(silent[0]): 1 of \(voters.count) votes is missing until it is back, or leaves"
          : "\(Self.servers(silent)): \(silent.count) of \(voters.count) votes are missing until they "
            + "are back, or leave")
    }
    if spare <= 0 {
      self.risks.append(
        "no server with a vote may fail: \(voters.count - silent.count) of \(voters.count) "
          + "respond, and the log needs \(voters.count / 2 + 1)")
    }
    let voteless = fleet.servers.filter { $0.state == .inService && !voters.contains($0.id) }
    if !voteless.isEmpty {
      self.risks.append("\(Self.servers(voteless.map(\.id))): in service without a vote")
    }
  }

  private mutating func describeMoves(in fleet: FleetConfiguration) {
    for server in fleet.servers {
      let count = fleet.shards.count { $0.members.contains(server.id) }
      switch server.state {
      case .joining: self.moves.append("server \(server.id) joins")
      case .leaving:
        self.moves.append("server \(server.id) leaves, and still holds \(count) shards")
      case .inService, .failed: break
      }
    }
    for shard in fleet.shards {
      for replica in shard.filling {
        self.moves.append("shard \(shard.shard) is copied to server \(replica.server)")
      }
    }
  }

  private static func shards(_ shards: [ShardAssignment]) -> String {
    Self.shards(shards.map(\.shard))
  }

  /// Shards in words, with runs as `shards 3-7`; they must be in order.
  package static func shards(_ shards: [ShardID]) -> String {
    "shard\(shards.count == 1 ? "" : "s") " + Self.list(shards.map(\.rawValue))
  }

  private static func servers(_ ids: [ServerID]) -> String {
    "server\(ids.count == 1 ? "" : "s") " + ids.map(\.description).joined(separator: ", ")
  }

  /// Numbers in order, with runs as `3-7`.
  private static func list(_ numbers: [Int]) -> String {
    var runs: [ClosedRange<Int>] = []
    for number in numbers {
      if let last = runs.last, last.upperBound + 1 == number {
        runs[runs.count - 1] = last.lowerBound...number
      } else {
        runs.append(number...number)
      }
    }
    return runs.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }
      .joined(separator: ", ")
  }
}
