import RaftConcurrency

/// The program that a server on SQLite runs: each newer one has a further migration.
struct Build: Sendable {
  /// By the directories of the servers, since all runs share the process.
  private static let installed = Guarded<[String: Build]>([:])

  var number = 0
  /// Is told if code of this build meets a database without its migrations.
  var onFault: @Sendable (String) -> Void = { _ in }

  /// Each fails if the table `obstacles` has a row, and every other one changes no schema.
  var migrations: [String] {
    (0..<self.number).map { number in
      "INSERT INTO builds SELECT \(number) UNION ALL SELECT \(number) FROM obstacles"
        + (number % 2 == 0 ? "; CREATE TABLE added\(number) (value)" : "")
    }
  }

  static func install(_ build: Build?, in root: String) {
    Self.installed.withLock { $0[root + "/"] = build }
  }

  /// That of the server which has this directory.
  static func installed(in directory: String) -> Build {
    Self.installed.withLock { $0.first { (directory + "/").hasPrefix($0.key) }?.value } ?? Build()
  }
}
