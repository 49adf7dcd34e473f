/// One cluster that `raft-bench scale` measures: what it has many of, how many, and where its state is.
struct ScaleCase: Equatable, Sendable {
  /// What a cluster has many of.
  enum Subject: String, CaseIterable, Sendable {
    case timers
    /// Effects that wait for silent receivers.
    case effects
    /// Effects that have failed once, and wait for their next attempt.
    case retries
    case keys
    case clients
    case migrations
    /// Groups of a host, each with a recurring timer.
    case tenants

    /// The size of an ordinary large application.
    var usualSize: Int {
      switch self {
      case .timers, .effects, .retries, .keys: 100_000
      case .clients: 100
      case .migrations: 20
      case .tenants: 200
      }
    }
  }

  /// Where the application keeps its state.
  enum Store: String, CaseIterable, Sendable {
    case memory
    #if SQLite
    case sqlite
    #endif
  }

  let subject: Subject
  let store: Store
  let size: Int

  /// Whether the store can have the subject; a state in memory has no migrations.
  var isPossible: Bool { self.subject != .migrations || self.store != .memory }

  /// The subject and the store, which the two sizes of one row of the report share.
  var name: String { "\(self.subject.rawValue), \(self.store.rawValue)" }

  /// The options that pass it to `serve-scale`.
  var arguments: [String] {
    ["--subject", self.subject.rawValue, "--store", self.store.rawValue, "--size", "\(self.size)"]
  }
}
