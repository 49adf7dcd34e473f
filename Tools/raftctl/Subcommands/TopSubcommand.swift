import RaftCommandLine
import RaftService
import RaftServing

/// The subcommand that shows the slow calls, and which operations, queries and groups take the most time.
struct TopSubcommand: Equatable, Sendable {
  private let options: OperatorOptions
  private let period: CallReport.Period
  private let limit: Int

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try OperatorOptions(arguments, takesList: true)
    self.period = arguments.has("total") ? .sinceStart : .recent
    self.limit = try arguments.magnitude("limit", in: 1...2000) ?? 20
  }

  /// Asks the given servers, and the members that they know.
  func show() async throws(Failure) -> Report {
    try await self.options.connect { client in
      let rows: [StatusSubcommand.Row] = await StatusSubcommand(options: self.options).rows(client)
      var reports: [(node: NodeID, report: CallReport)] = []
      var errors: [String] = rows.compactMap(\.error)
      var asked: Set<NodeID> = []
      // A server that was given under two addresses must count once.
      for row in rows {
        guard let status = row.status, asked.insert(status.id).inserted else { continue }
        do throws(ClusterError) {
          let report: CallReport = try await client(row.address).callReport(
            of: self.period, groupCountMax: CallSummary.requestedGroupCount(toShow: self.limit))
          reports.append((status.id, report))
        } catch {
          errors.append(error.message)
        }
      }
      guard Set(rows.compactMap { $0.status?.cluster }).count <= 1 else {
        throw Failure(.failed, "the servers belong to different clusters")
      }
      let text = CallSummaryText(
        summary: CallSummary(reports), nodes: reports.map(\.node), errors: errors,
        period: self.period, limit: self.limit)
      guard !reports.isEmpty || self.options.format == .json else {
        throw Failure(.failed, text.notes.joined(separator: "; ").printable)
      }
      return Report(
        output: self.options.format == .json ? text.json : text.tables,
        code: errors.isEmpty ? .done : .failed)
    }
  }
}
