import Raft
import RaftCluster
import RaftConcurrency

/// Who runs the replica of a ``RaftServer``.
enum ServerRole: Sendable {
  /// The server runs its replica itself, and serves the port. A host has one such server.
  case standalone(Lifecycle)
  /// A host runs the replica as one of its groups.
  case group
}

/// What the server of a registry needs to know about the groups of its host.
protocol GroupHost: BackedUpHost {
  var readiness: ProbeResult { get async }
  /// The least number of further failures that a group which this server leads tolerates.
  var groupFailuresTolerated: Int? { get }
  /// What is wrong with the disk of the groups.
  var storageFault: StorageTrouble? { get }
  var disk: DiskLedger { get }
  /// The lowest version of the application's machine in the groups here, and the newest supported one.
  var machineVersions: (inForce: Int, max: Int) { get }
  var problems: [ServerHealth.Problem] { get async }
  /// Why replicas here are not migrated or prepared, by their groups.
  var unpreparedReplicas: [UInt64: String] { get }

  func name(of group: UInt64) -> String?
  /// The numbers of the groups with a replica on a server, their names for messages, and who serves them.
  func groups(on server: NodeID) async -> [(UInt64, String, [NodeID])]
  func describeGroups(of survey: Survey, in response: inout Survey.Response)
  func obstacle(toRemoving id: NodeID) async -> String?
  func registerOperatorCalls(in table: inout ServiceTable)
}

/// What the server of a host shares with the replicas of its groups.
final class SharedResources: Sendable {
  let options: ServerOptions
  let transport: any ServerTransport
  let endpoint: ServerEndpoint
  let listeningAddress: String
  let repairs = RepairHistory()
  let monitor = WriteMonitor()
  /// Tells this start from others, and from other servers.
  let run = UInt64.random(in: 0 ... .max)
  /// Kept when the shutdown of the server or host begins.
  let stopping = Promise<Void>()
  let logThrottle: LogThrottle
  let calls: CallMonitor
  /// The time of all observers; `nil` under the clock of a test, where time may stand still.
  let observerShare: SharedTime?
  /// The same for all subscribers of events.
  private let subscriberShare: SharedTime?

  init(
    _ options: ServerOptions, _ transport: any ServerTransport, _ endpoint: ServerEndpoint,
    _ listeningAddress: String, logger: NodeLogger
  ) {
    (self.options, self.transport) = (options, transport)
    (self.endpoint, self.listeningAddress) = (endpoint, listeningAddress)
    self.logThrottle = LogThrottle(clock: options.clock)
    self.calls = CallMonitor(options, logger: logger, throttle: self.logThrottle)
    self.observerShare = options.clock is SystemClock ? SharedTime() : nil
    self.subscriberShare = options.clock is SystemClock ? SharedTime() : nil
  }

  /// The limits of the server's own replica, or of a group that shares the budgets of a host.
  func applicationLimits(within budgets: HostBudgets? = nil) -> ApplicationLimits {
    var limits = ApplicationLimits()
    limits.eventBytesMax = self.options.eventBytesMax
    limits.effectCountMax = self.options.effectCountMax
    limits.timerCountMax = self.options.timerCountMax
    // The rest of the time is for the reports.
    limits.attemptGrace = self.options.drainTimeout * 0.9
    limits.eventBudget = budgets?.events
    limits.pendingBudget = budgets?.pending
    limits.subscriberShare = self.subscriberShare
    limits.logThrottle = self.logThrottle
    return limits
  }
}
