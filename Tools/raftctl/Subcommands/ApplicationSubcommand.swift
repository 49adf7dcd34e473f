import RaftCommandLine
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing

/// The subcommands that change one timer or effect of an application, and query and migrate tables.
struct ApplicationSubcommand: Equatable, Sendable {
  enum Action: Equatable, Sendable {
    case cancelTimer, retryEffect, removeEffect, query, migrate
  }

  private let action: Action
  /// The ID, or the SQL.
  private let operand: String
  private let options: OperatorOptions
  private let group: String?
  private var limit = 100
  private var isLocal = false

  init(_ action: Action, _ arguments: Arguments) throws(UsageError) {
    (self.action, self.operand) = (
      action, action == .migrate ? arguments.value("after") ?? "" : arguments.operands[0]
    )
    (self.options, self.group) = (
      try OperatorOptions(arguments, timeout: action == .migrate ? 240 : 10),
      arguments.value("group")
    )
    guard action == .query else { return }
    self.limit = try arguments.magnitude("limit", in: 0...OperatorClient.rowsMax) ?? self.limit
    self.isLocal = arguments.has("local")
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.connect { client in
      do throws(ClusterError) {
        do throws(ClusterError) {
          return try await self.perform(at: client(self.options.chooseServer(client)))
        } catch {
          // A host without a replica of the group names those that have one.
          guard !self.isLocal, let server = error.servers.first else { throw error }
          return try await self.perform(at: client(server.address))
        }
      } catch {
        throw ApplicationText.failure(error)
      }
    }
  }

  private func perform(at client: OperatorClient) async throws(ClusterError) -> Report {
    let (group, limit, isLocal) = (self.group, self.limit, self.isLocal)
    switch self.action {
    case .query:
      return self.report(
        try await client.query(self.operand, in: group, limit: limit, isLocal: isLocal))
    case .cancelTimer:
      try await client.cancelTimer(self.operand, in: group)
      return self.report("timer", is: "cancelled")
    case .retryEffect:
      try await client.retryEffect(self.operand, in: group)
      return self.report("effect", is: "due")
    case .removeEffect:
      try await client.removeEffect(self.operand, in: group)
      return self.report("effect", is: "removed")
    case .migrate:
      try await client.migrate(after: self.operand, in: group)
      return Report(
        output: self.options.format == .json
          ? JSONWriter.line { $0.member("done", true) } : "done\n")
    }
  }

  private func report(_ subject: String, is state: String) -> Report {
    Report(
      output: self.options.format == .json
        ? JSONWriter.line { $0.member(state, self.operand) }
        : "the \(subject) \(self.operand.printable) is \(state)\n")
  }

  private func report(_ result: QueryRows) -> Report {
    guard self.options.format == .json else {
      let count = result.rows.count
      let table: String = ApplicationText.table(
        result.columns, result.rows.map { $0.map(\.text) },
        result.isTruncated ? "more than \(counted(count, "row"))" : counted(count, "row"),
        isTruncated: result.isTruncated, isAtLimit: count == self.limit)
      return Report(output: table)
    }
    let json = JSONWriter.line { writer in
      writer.member("columns", result.columns)
      writer.member("rows") { writer in
        writer.array(result.rows) { writer, row in writer.array(row) { $1.write(to: &$0) } }
      }
      writer.member("truncated", result.isTruncated)
    }
    return Report(output: json)
  }
}
