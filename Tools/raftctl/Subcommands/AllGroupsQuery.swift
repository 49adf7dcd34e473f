import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

/// The subcommand `query --all-groups`, which runs one statement in each group of a cluster of hosts.
///
/// Thousands of groups may each return megabytes. So each group gets an equal share of a fixed size, which does not
/// depend on the order of the responses, and a large group takes no rows from the others.
struct AllGroupsQuery: Equatable, Sendable {
  /// The size of the rows that are kept of all groups together.
  private static let bytesMax: Int = 32 << 20

  private let sql: String
  private let options: OperatorOptions
  /// How many rows each group returns.
  private let limit: Int

  /// `nil` if the command line asks for one server or group instead.
  init?(_ arguments: Arguments) throws(UsageError) {
    guard try GroupChoice(arguments) == .all else { return nil }
    self.sql = arguments.operands[0]
    self.options = try OperatorOptions(arguments)
    self.limit = try arguments.magnitude("limit", in: 0...OperatorClient.rowsMax) ?? 100
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.connect { connect in
      let address: String = await self.options.chooseServer(connect)
      let names: [String] = try await connect(address).groupNames()
      let share: Int = Self.bytesMax / max(names.count, 1)
      // Groups with the same columns keep one copy of their names.
      let headings: Guarded<Set<[String]>> = Guarded([])
      let groups: [GroupRows.Group] = await GroupChoice.map(names) { name in
        do throws(ClusterError) {
          var rows: QueryRows = try await self.rows(of: name, at: address, connect)
          rows.columns = headings.withLock { $0.insert(rows.columns).memberAfterInsert }
          rows.truncate(toBytes: share)
          return GroupRows.Group(name: name, result: .success(rows))
        } catch {
          return GroupRows.Group(name: name, result: .failure(error))
        }
      }
      return GroupRows(groups, limit: self.limit).report(as: self.options.format)
    }
  }

  private func rows(of group: String, at address: String, _ connect: GroupChoice.Connect)
    async throws(ClusterError) -> QueryRows
  {
    try await GroupChoice.ask(at: address, connect) { client throws(ClusterError) in
      try await client.query(self.sql, in: group, limit: self.limit)
    }.value
  }
}

extension QueryRows {
  /// What a value costs beside its content, including its cell in the output.
  private static let valueOverhead: Int = 64

  /// Drops the rows from the one on that would exceed this size.
  mutating func truncate(toBytes bytesMax: Int) {
    var byteCount: Int = 0
    for (index, row) in self.rows.enumerated() {
      for value in row {
        byteCount += Self.valueOverhead
        if case .text(let text) = value { byteCount += text.utf8.count }
        if case .blob(let bytes) = value { byteCount += bytes.count }
      }
      guard byteCount > bytesMax else { continue }
      self.rows = Array(self.rows.prefix(index))
      self.isTruncated = true
      return
    }
  }
}
