import RaftFileStore
import RaftService

/// The options of the servers and hosts of a run.
///
/// With the defaults, logs and caches take hours to fill, and until then they look like leaks. These
/// settings make everything that is bounded reach its bound within a few rounds, after which segments,
/// snapshots, keys, events and backups are replaced again and again.
struct ServerSettings: Sendable {
  /// The stack of each thread: small, so that a call that deepens with age soon overflows it.
  static let stackBytes = 256 << 10
  /// How long an idempotency key lasts.
  static let keyLifetime: Duration = .seconds(120)

  let kind: ClusterKind
  let backups: String
  let logger: NodeLogger

  /// The store of the application's log.
  var store: FileStoreConfiguration {
    var store = FileStoreConfiguration()
    store.segmentSize = self.kind.usesSQLite ? 256 << 10 : 64 << 10
    store.tailSize = 64 << 10
    return store
  }

  func apply(to options: inout ServerOptions) {
    options.logger = self.logger
    options.allowsClients = true
    options.keyLifetime = Self.keyLifetime
    options.keyRetention = Self.keyLifetime
    options.eventBytesMax = 16 << 10
    options.backups = BackupSchedule(
      in: self.backups, every: .seconds(10), keeping: 2, logEvery: .seconds(2))
    self.apply(to: &options.configuration)
  }

  func apply(to options: inout RaftHostOptions) {
    self.apply(to: &options.server)
    self.apply(to: &options.configuration)
    options.store = self.store
    options.logBytesMax = 4 * self.store.segmentSize
    // The run itself decides who leads.
    options.balancesLeaders = false
    // The registry gets only a few entries in each round.
    options.registryStore = self.store
    options.registryStore.segmentSize = 64 << 10
    options.server.configuration.snapshotAfter = 50
  }

  private func apply(to configuration: inout Configuration) {
    // A dozen processes share the cores, and an election that nobody asked for blurs the CPU times.
    configuration.electionTimeoutMax = .seconds(4)
    configuration.electionTimeoutMin = .seconds(2)
    configuration.heartbeatInterval = .milliseconds(250)
    configuration.snapshotAfter = 1000
    configuration.entriesKept = 16
    configuration.entriesKeptForPeers = 200
    configuration.tailBytesMax = 64 << 10
  }
}
