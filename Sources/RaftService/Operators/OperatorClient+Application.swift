import Raft
package import RaftCluster

/// The body of the operator calls that inspect an application, or change its timers, side effects
/// or migrations.
struct ApplicationCall: Hashable, Codable {
  enum Response<Value: Codable & Sendable>: Codable {
    case done(Value)
    case failed(ClusterError)
  }

  var group: String?
  /// The ID of a timer or an effect, SQL, or the name of the group after which a list continues.
  var text = ""
  /// How many timers, effects, rows or names are wanted.
  var count = 0
  var isLocal = false
  var milliseconds: UInt32 = 0
  /// The effects to list, or the queue to pause or resume.
  var selection: EffectSelection?
  /// The pass to advance; used only by `changeGivenUp`.
  var pass: GivenUpPass?
  /// The digest of the comparison that the operator has accepted; used only by `repairMigrations`.
  var digest: String?

  var limit: Duration { .milliseconds(min(self.milliseconds, OperatorCall.Change.millisecondsMax)) }
}

/// The first rows of an operator's query.
package struct QueryRows: Hashable, Sendable, Codable {
  package enum Value: Hashable, Sendable, Codable {
    case null
    case integer(Int64)
    case real(Double)
    case text(String)
    case blob([UInt8])
  }

  package var columns: [String] = []
  package var rows: [[Value]] = []
  /// Whether the query has further rows.
  package var isTruncated = false

  package init() {}
}

// In these calls, `group` is required at a host and rejected elsewhere. With `isLocal`, the server
// reads its own applied state, which needs no majority. Changing a timer or an effect throws
// `notFound` unless it is pending.
extension OperatorClient {
  /// The maximum number of timers, effects or group names in one response.
  package static let listedMax = 1000
  /// The maximum number of rows in the response to a query.
  package static let rowsMax = 100_000

  package func timers(in group: String?, limit: Int, isLocal: Bool = false)
    async throws(ClusterError) -> TimerList
  {
    try await self.ask(.timers, ApplicationCall(group: group, count: limit, isLocal: isLocal))
  }

  /// Lists pending effects.
  ///
  /// With `isLocal` and no group, a host lists the effects of all its replicas, without waking
  /// them.
  ///
  /// A selection is sent as a separate call, so that an older server rejects it instead of silently
  /// ignoring it.
  package func effects(
    in group: String?, limit: Int, isLocal: Bool = false,
    selection: EffectSelection = EffectSelection()
  ) async throws(ClusterError) -> EffectList {
    var request = ApplicationCall(group: group, count: limit, isLocal: isLocal)
    guard selection != EffectSelection() else { return try await self.ask(.effects, request) }
    request.selection = selection
    return try await self.ask(.selectEffects, request)
  }

  /// Asks the server to process the next slice of a pass that retries or removes given-up effects.
  package func advance(_ pass: GivenUpPass, in group: String?) async throws(ClusterError)
    -> GivenUpPass.Slice
  {
    try await self.ask(.changeGivenUp, ApplicationCall(group: group, pass: pass))
  }

  /// Pauses or resumes the effects of a queue, or all effects, and returns the holds afterwards.
  package func setEffects(paused isPaused: Bool, queue: String?, in group: String?)
    async throws(ClusterError) -> HoldSummary?
  {
    let request = ApplicationCall(group: group, selection: EffectSelection(queue: queue))
    let holds: [HoldSummary] = try await self.ask(
      isPaused ? .pauseEffects : .resumeEffects, request)
    return holds.first
  }

  /// The sorted names of all groups of a host's cluster, wherever their replicas are.
  package func groupNames() async throws(ClusterError) -> [String] {
    var names: [String] = []
    while true {
      let page: [String] = try await self.ask(
        .groupNames, ApplicationCall(text: names.last ?? "", count: Self.listedMax))
      names += page
      guard page.count == Self.listedMax else { return names }
    }
  }

  /// Runs a read-only SQL statement.
  package func query(_ sql: String, in group: String?, limit: Int, isLocal: Bool = false)
    async throws(ClusterError) -> QueryRows
  {
    try await self.ask(
      .query, ApplicationCall(group: group, text: sql, count: limit, isLocal: isLocal))
  }

  package func cancelTimer(_ id: String, in group: String?) async throws(ClusterError) {
    let _: Bool = try await self.ask(.cancelTimer, ApplicationCall(group: group, text: id))
  }

  package func retryEffect(_ id: String, in group: String?) async throws(ClusterError) {
    let _: Bool = try await self.ask(.retryEffect, ApplicationCall(group: group, text: id))
  }

  package func removeEffect(_ id: String, in group: String?) async throws(ClusterError) {
    let _: Bool = try await self.ask(.removeEffect, ApplicationCall(group: group, text: id))
  }

  /// Runs `sql`, if it is given, and then the migrations that the server's replica lacks.
  package func migrate(after sql: String?, in group: String?) async throws(ClusterError) {
    let _: Bool = try await self.ask(.migrate, ApplicationCall(group: group, text: sql ?? ""))
  }

  /// Compares the migrations that the database has run with those of the server's build.
  package func compareMigrations(in group: String?) async throws(ClusterError)
    -> MigrationComparison
  {
    try await self.ask(.compareMigrations, ApplicationCall(group: group))
  }

  /// Accepts the build's text for the steps that differ, and runs `sql` and the pending migrations.
  ///
  /// It has no effect if any of that fails, or if the differences have changed since `comparison`
  /// was made.
  package func repairMigrations(
    _ comparison: MigrationComparison, after sql: String?, in group: String?
  )
    async throws(ClusterError)
  {
    let _: Bool = try await self.ask(
      .repairMigrations, ApplicationCall(group: group, text: sql ?? "", digest: comparison.digest))
  }

  private func ask<Value: Codable & Sendable>(_ call: OperatorCall, _ request: ApplicationCall)
    async throws(ClusterError) -> Value
  {
    var request = request
    request.milliseconds = UInt32(clamping: Int(self.timeout / .milliseconds(1)))
    let response: ApplicationCall.Response<Value> = try await self.response(
      to: call, [UInt8](encoding: request), within: request.limit + Self.margin)
    switch response {
    case .done(let value): return value
    case .failed(let error): throw error
    }
  }
}
