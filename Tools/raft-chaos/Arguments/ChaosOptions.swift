import RaftCommandLine
import RaftServing

/// The options of all subcommands.
struct ChaosOptions: Equatable, Sendable {
  /// What the ways between servers are made of.
  enum NetworkChoice: String, CaseIterable, Sendable {
    /// Namespaces where the system allows them, else relays.
    case auto
    case namespaces
    case relays
  }

  /// Where the servers keep their map.
  enum Store: String, CaseIterable, Sendable {
    case file
    case sqlite
  }

  var store = Store.file
  /// The server program; `nil` for the one beside this program.
  var server: String?
  var network = NetworkChoice.auto
  /// The distance between all servers; only relays have one.
  var delay = LinkDelay.zero
  var seed: UInt64 = 1
  var format = OutputFormat.text
  /// Whether the directories of rounds without findings are kept, too.
  var isKept = false
  /// Where the directories of rounds are made; `nil` for a new directory among the temporary files.
  var directory: String?
  /// Whether all connections are encrypted, and certificates are replaced during rounds.
  var isEncrypted = false
  /// Whether servers form and heal the cluster by themselves, and all take writes.
  var isSelfHealing = false
  /// How many groups the servers run; `nil` for servers of raft-kv.
  var groups: Int?
  /// Whether the servers run a ``JournalMachine`` for `RaftClient`s.
  var isApplication = false
  /// A planted mistake: servers whose syncs do nothing.
  var syncsLie = false
  /// A planted mistake: clients take what any server has for what is.
  var readsAreStale = false
  /// A planted mistake: clients repeat commands without their session.
  var sessionsAreForgotten = false

  /// Whether the servers are raft-kv, and not this program.
  var runsKV: Bool { self.groups == nil && !self.isApplication }

  init() {}

  init(_ arguments: Arguments) throws(UsageError) {
    self.server = arguments.value("server")
    self.store = try arguments.choice("store") ?? .file
    self.network = try arguments.choice("network") ?? .auto
    let jitter = try LinkDelay.jitter(in: arguments)
    if let roundTrip = try arguments.number("round-trip", in: LinkDelay.roundTrips) {
      guard self.network != .namespaces else {
        throw arguments.error("--round-trip needs --network relays")
      }
      (self.network, self.delay) = (.relays, LinkDelay(roundTrip: roundTrip, jitter: jitter))
    }
    self.seed = try arguments.number("seed", in: 0...(UInt64.max / 1024)) ?? 1
    self.format = try arguments.choice("format") ?? .text
    self.isKept = arguments.has("keep")
    self.directory = arguments.value("folder")
    if self.directory == "" { throw arguments.error("--folder names no directory") }
    self.isEncrypted = arguments.has("tls")
    self.isSelfHealing = arguments.has("self-healing")
    self.syncsLie = arguments.has("lying-syncs")
    self.readsAreStale = arguments.has("stale-reads")
    self.sessionsAreForgotten = arguments.has("forgotten-sessions")
  }
}
