import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import RaftServing

/// The subcommands that retry or remove the effects which are given up, by queue, by name or all at once.
struct GivenUpSubcommand: Equatable, Sendable {
  private let options: OperatorOptions
  private let groups: GroupChoice
  private let pass: GivenUpPass

  /// `nil` if the command line has the ID of one effect instead.
  init?(_ change: GivenUpPass.Change, _ arguments: Arguments) throws(UsageError) {
    guard arguments.isFirstOperandReplaced else { return nil }
    guard ["all", "queue", "name"].contains(where: arguments.has) else {
      throw arguments.error("choose the effects with --all, --queue or --name")
    }
    self.options = try OperatorOptions(arguments)
    self.groups = try GroupChoice(arguments)
    self.pass = GivenUpPass(change, queue: arguments.value("queue"), name: arguments.value("name"))
  }

  private var participle: String { self.pass.change == .retry ? "retried" : "removed" }

  func perform() async throws(Failure) -> Report {
    let line = ProgressLine()
    defer { line.clear() }
    let total = Guarded<Int>(0)
    let progress: @Sendable (Int) -> Void = { count in
      total.withLock { total in
        total += count
        line.show("\(counted(total, "effect")) \(self.participle)")
      }
    }
    return try await self.options.connect { connect in
      let address: String = await self.options.chooseServer(connect)
      guard case .one(let group) = self.groups else {
        return try await self.changeAll(at: address, connect, progress)
      }
      let (count, error) = await self.change(group, at: address, connect, progress)
      let failure: Failure? = error.map(ApplicationText.failure)
      if let failure, count == 0 { throw failure }
      return Report(
        output: self.options.format == .json
          ? JSONWriter.line { $0.member("count", count) }
          : "\(counted(count, "effect")) \(self.participle)\n",
        note: failure?.message, code: failure?.code ?? .done)
    }
  }

  private func changeAll(
    at address: String, _ connect: @escaping GroupChoice.Connect,
    _ progress: @escaping @Sendable (Int) -> Void
  ) async throws(ClusterError) -> Report {
    let groups: [GroupCounts.Group] = try await GroupChoice.mapAll(at: connect(address)) { name in
      let (count, error) = await self.change(name, at: address, connect, progress)
      guard error?.kind != .notFound || count > 0 else { return nil }
      return GroupCounts.Group(name: name, count: count, error: error)
    }
    let counts = GroupCounts(groups: groups)
    guard self.options.format == .json else {
      let changedCount: Int = groups.count { $0.count > 0 }
      return counts.report(
        counts.table(counting: self.participle.uppercased())
          + "\(counted(counts.total, "effect")) \(self.participle) in \(changedCount) of "
          + "\(counted(groups.count, "group"))\n")
    }
    let json: String = JSONWriter.line { writer in
      writer.member("count", counts.total)
      counts.writeMember(to: &writer)
    }
    return counts.report(json)
  }

  /// Carries out the pass in one group, slice by slice.
  ///
  /// A slice whose outcome is unknown is not repeated, since that could retry an effect twice.
  private func change(
    _ group: String?, at address: String, _ connect: GroupChoice.Connect,
    _ progress: (Int) -> Void
  ) async -> (count: Int, error: ClusterError?) {
    var count: Int = 0
    var address: String = address
    var slice = GivenUpPass.Slice(rest: self.pass)
    while let pass = slice.rest {
      do throws(ClusterError) {
        let response = try await GroupChoice.ask(at: address, connect) {
          client throws(ClusterError) in try await client.advance(pass, in: group)
        }
        slice = response.value
        address = response.address
      } catch {
        return (count, error)
      }
      count += slice.count
      progress(slice.count)
    }
    return (count, slice.failure)
  }
}
