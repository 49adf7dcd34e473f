import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

/// The subcommand that shows how applied migrations differ from those of a build, and accepts that build's text.
struct MigrationRepairSubcommand: Equatable, Sendable {
  private typealias Database = MigrationReport.Database

  /// How many databases are repaired at once; their writes wait meanwhile.
  private static let repairsAtOnce: Int = 4

  private let options: OperatorOptions
  private let group: String?
  private let sql: String?
  /// `nil` to compare only.
  private let confirmation: String?
  /// The command line without a confirmation, for the command that is printed.
  private let command: String

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try OperatorOptions(arguments, timeout: 240)
    guard self.options.servers.count == 1 else {
      throw arguments.error("ADDR is the address of one server, whose build is to stay")
    }
    self.group = arguments.value("group")
    self.sql = arguments.value("after")
    self.confirmation = arguments.value("confirm")
    let address: String = self.options.servers[0]
    var command: String =
      "raftctl migrate repair " + (address.hasPrefix("[") ? address.quotedForShell : address)
    for name in ["group", "after", "timeout", "tls", "token-file"] {
      if let value = arguments.value(name) { command += " --\(name) \(value.quotedForShell)" }
    }
    self.command = command
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.connect { connect in
      var report = MigrationReport(databases: try await self.compare(connect), sql: self.sql)
      try Self.checkBuilds(of: report.databases)
      if let confirmation = self.confirmation, let code = report.code {
        guard confirmation == code else {
          throw Failure(
            .failed,
            "the code is not that of these differences and this SQL, so nothing was changed: "
              + "run the command without --confirm")
        }
        report.databases = await self.repair(report.databases, connect)
        report.isConfirmed = true
      }
      return report.report(as: self.options.format, of: self.command)
    }
  }

  /// Compares the one database, or all those of a cluster of hosts.
  private func compare(_ connect: @escaping GroupChoice.Connect) async throws -> [Database] {
    let client: OperatorClient = connect(self.options.servers[0])
    guard self.group == nil, try await client.isHost else {
      let database: Database = await self.compare(self.group, connect)
      if let error = database.error { throw ApplicationText.failure(error) }
      return [database]
    }
    do throws(ClusterError) {
      return try await GroupChoice.mapAll(at: client) { name in
        let database: Database = await self.compare(name, connect)
        return database.error?.kind == .notFound ? nil : database
      }
    } catch {
      guard error.kind == .unsupported else { throw error }
      throw Failure(.failed, "\(self.options.servers[0]) runs an older release: upgrade it first")
    }
  }

  private func compare(_ group: String?, _ connect: GroupChoice.Connect) async -> Database {
    let address: String = self.options.servers[0]
    do throws(ClusterError) {
      let response = try await GroupChoice.ask(at: address, connect) {
        client throws(ClusterError) in try await client.compareMigrations(in: group)
      }
      return Database(group: group, address: response.address, comparison: response.value)
    } catch {
      return Database(group: group, address: address, error: error)
    }
  }

  /// Throws if the hosts that have responded for the groups declare different steps, which would split them anew.
  private static func checkBuilds(of databases: [Database]) throws(Failure) {
    let compared: [Database] = databases.filter { $0.comparison != nil }
    guard let first = compared.first,
      let other = compared.first(where: { $0.comparison?.build != first.comparison?.build })
    else { return }
    throw Failure(
      .failed,
      "\(first.address.printable) and \(other.address.printable) declare different migrations: "
        + "give all hosts the build that is to stay, or name one group with --group")
  }

  /// Repairs each database that differs, at the server that has compared it.
  private func repair(_ databases: [Database], _ connect: @escaping GroupChoice.Connect) async
    -> [Database]
  {
    let results = Guarded<[Database]>(databases)
    let indices: [Int] = databases.indices.filter { !databases[$0].differences.isEmpty }
    await indices.forEach(atOnce: Self.repairsAtOnce) { index in
      let database: Database = databases[index]
      guard let comparison = database.comparison else { return }
      do throws(ClusterError) {
        try await connect(database.address)
          .repairMigrations(comparison, after: self.sql, in: database.group)
        results.withLock { $0[index].isRepaired = true }
      } catch {
        results.withLock { $0[index].error = error }
      }
    }
    return results.withLock { $0 }
  }
}
