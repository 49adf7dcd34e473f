import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that lists the pending timers of a server, of a group, or of all groups.
struct TimersSubcommand: Equatable, Sendable {
  private let options: OperatorOptions
  private let groups: GroupChoice
  private let limit: Int
  private let isLocal: Bool

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try OperatorOptions(arguments)
    self.groups = try GroupChoice(arguments)
    self.limit = try arguments.magnitude("limit", in: 0...OperatorClient.listedMax) ?? 100
    self.isLocal = arguments.has("local")
  }

  func list() async throws(Failure) -> Report {
    try await self.options.connect { connect in
      let address: String = await self.options.chooseServer(connect)
      do throws(ClusterError) {
        guard case .one(let group) = self.groups else {
          return try await self.listAll(at: address, connect)
        }
        let list: TimerList = try await self.list(of: group, at: address, connect)
        return Report(
          output: self.options.format == .json
            ? JSONWriter.line { list.writeMembers(to: &$0) } : list.table)
      } catch {
        throw ApplicationText.failure(error)
      }
    }
  }

  private func list(of group: String?, at address: String, _ connect: GroupChoice.Connect)
    async throws(ClusterError) -> TimerList
  {
    func request(_ client: OperatorClient) async throws(ClusterError) -> TimerList {
      try await client.timers(in: group, limit: self.limit, isLocal: self.isLocal)
    }
    guard !self.isLocal else { return try await request(connect(address)) }
    return try await GroupChoice.ask(at: address, connect, request).value
  }

  private func listAll(at address: String, _ connect: @escaping GroupChoice.Connect)
    async throws(ClusterError) -> Report
  {
    let merged = Guarded(TimerList(of: [], limit: self.limit))
    let counts: GroupCounts = try await GroupCounts(ofAllAt: connect(address)) {
      name throws(ClusterError) in
      let list: TimerList = try await self.list(of: name, at: address, connect)
      merged.withLock { $0.merge(list, of: name, limit: self.limit) }
      return list.count
    }
    let list: TimerList = merged.withLock { $0 }
    guard self.options.format == .json else {
      return counts.report(counts.table(counting: "TIMERS") + list.table)
    }
    let json: String = JSONWriter.line { writer in
      list.writeMembers(to: &writer)
      counts.writeMember(to: &writer)
    }
    return counts.report(json)
  }
}
