import RaftCommandLine
import RaftJSON
import RaftService
import RaftServing

/// The subcommands that pause and resume the effects of a server, of a group, or of all groups.
struct PauseSubcommand: Equatable, Sendable {
  private let isPausing: Bool
  private let options: OperatorOptions
  private let groups: GroupChoice
  private let queue: String?

  init(isPausing: Bool, _ arguments: Arguments) throws(UsageError) {
    self.isPausing = isPausing
    self.options = try OperatorOptions(arguments)
    self.groups = try GroupChoice(arguments)
    self.queue = arguments.value("queue")
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.connect { connect in
      let address: String = await self.options.chooseServer(connect)
      do throws(ClusterError) {
        guard case .one(let group) = self.groups else {
          return try await self.changeAll(at: address, connect)
        }
        let holds: HoldSummary? = try await self.change(group, at: address, connect)
        return Report(
          output: self.options.format == .json
            ? JSONWriter.line { holds.writeMember(to: &$0) } : holds.line ?? "nothing is held\n")
      } catch {
        throw ApplicationText.failure(error)
      }
    }
  }

  private func change(_ group: String?, at address: String, _ connect: GroupChoice.Connect)
    async throws(ClusterError) -> HoldSummary?
  {
    try await GroupChoice.ask(at: address, connect) { client throws(ClusterError) in
      try await client.setEffects(paused: self.isPausing, queue: self.queue, in: group)
    }.value
  }

  private func changeAll(at address: String, _ connect: @escaping GroupChoice.Connect)
    async throws(ClusterError) -> Report
  {
    let counts: GroupCounts = try await GroupCounts(ofAllAt: connect(address)) {
      name throws(ClusterError) in
      try await self.change(name, at: address, connect) == nil ? 0 : 1
    }
    guard self.options.format != .json else {
      return counts.report(JSONWriter.line { counts.writeMember(to: &$0) })
    }
    let failed = GroupCounts(groups: counts.groups.filter { $0.error != nil })
    return counts.report(
      failed.table(counting: "HELD")
        + "effects are held in \(counts.total) of \(counted(counts.groups.count, "group"))\n")
  }
}
