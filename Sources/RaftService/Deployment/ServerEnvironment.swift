public import Raft
import RaftCluster
import RaftSockets
import RaftTCPTransport

#if TLS
import RaftTLS
#endif

/// The settings of a server or a host that a deployment gives in environment variables.
///
/// ```swift
/// let environment = try ServerEnvironment()
/// let server = try await RaftServer(
///   Counter(), id: environment.id, at: environment.address, in: environment.directory,
///   peers: environment.peers, configure: environment.configure)
/// ```
///
/// A ``RaftHost`` takes these arguments too. `docs/operating/deploying.md` lists the variables.
public struct ServerEnvironment: Sendable {
  /// The `host:port` to listen at for other servers, from `RAFT_ADDRESS`.
  public let address: String
  /// The data directory, from `RAFT_DIRECTORY`.
  public let directory: String
  /// The `host:port` of each initial server, from `RAFT_PEERS`.
  public let peers: [String]
  /// The node ID, if `RAFT_ID` gives one.
  public let id: NodeID?
  /// The `host:port` for ``RaftServer/serveProbesAndMetrics(at:)``, if `RAFT_PROBE_ADDRESS` gives
  /// one.
  public let probeAddress: String?
  private let change: @Sendable (inout ServerOptions) -> Void
  private let host: HostVariables

  /// Reads the variables, and the certificates that they name.
  ///
  /// An empty variable is an error, so that a mistake in a template cannot start a server without
  /// its certificates. An unknown variable with the prefix causes a warning in the server's log
  /// output.
  ///
  /// Quotes around a value are part of it, and cause a warning. A directory in quotes, or with
  /// a comment behind it, is an error unless it exists under that name and so may hold the server's data.
  ///
  /// - Parameters:
  ///   - prefix: The beginning of all names.
  ///   - variables: The values by their names; by default those of the process.
  /// - Throws: `ClusterError`, which names the variable that is missing or not valid.
  public init(prefix: String = "RAFT_", variables: [String: String]? = nil) throws(ClusterError) {
    var reader = VariableReader(prefix, variables)
    self.address = try reader.required("ADDRESS", VariableReader.address)
    self.directory = try reader.required("DIRECTORY", VariableReader.directory)
    self.peers = try reader.required("PEERS", VariableReader.addresses)
    self.id = try reader.value("ID", VariableReader.number).map { NodeID($0) }
    self.probeAddress = try reader.value("PROBE_ADDRESS", VariableReader.address)
    let advertised = try reader.value("ADVERTISED_ADDRESS", VariableReader.address)
    let name = try reader.value("CLUSTER_NAME", VariableReader.text)
    let zone = try reader.value("ZONE", VariableReader.text)
    let restore = try reader.value("RESTORE", VariableReader.text)
    let resumes: Bool? = try reader.value("RESUME_AFTER_RESTORE", VariableReader.flag)
    let backups = try Self.backups(&reader)
    let security = try Self.security(&reader)
    let plainText: Bool? = try reader.value("ALLOW_PLAIN_TEXT", VariableReader.flag)
    let operators = try reader.value("ALLOW_OPERATORS", VariableReader.flag)
    let clients = try reader.value("ALLOW_CLIENTS", VariableReader.flag)
    let delay = try reader.value("SHUTDOWN_DELAY", VariableReader.duration)
    let threshold: Duration? = try reader.value("SLOW_CALL_THRESHOLD", VariableReader.duration)
    let level: NodeLogger.Level? = try reader.choice("LOG_LEVEL")
    let format: NodeLogger.Format? = try reader.choice("LOG_FORMAT")
    self.host = try HostVariables(&reader)
    self.change = { [unknown = reader.unknownNames, quoted = reader.quotedNames] options in
      options.advertisedAddress = advertised ?? options.advertisedAddress
      options.clusterName = name ?? options.clusterName
      options.zone = zone ?? options.zone
      options.restore = restore ?? options.restore
      options.resumesAfterRestore = resumes ?? options.resumesAfterRestore
      options.backups = backups ?? options.backups
      options.transport.security = security ?? options.transport.security
      options.allowsPlainText = plainText ?? options.allowsPlainText
      options.allowsOperators = operators ?? options.allowsOperators
      options.allowsClients = clients ?? options.allowsClients
      options.shutdownDelay = delay ?? options.shutdownDelay
      options.slowCallThreshold = threshold ?? options.slowCallThreshold
      options.logger.level = level ?? options.logger.level
      if let format { options.logger = .standardError(level: options.logger.level, format: format) }
      for name in unknown { options.logger.log(.warning, "variable is unknown", ["name": name]) }
      for name in quoted {
        options.logger.log(.warning, "quotes are part of a variable's value", ["name": name])
      }
    }
  }

  /// Applies the variables that are set to the options of a server, and leaves the other options
  /// unchanged.
  ///
  /// A variable that only a host has causes a warning.
  public func configure(_ options: inout ServerOptions) {
    self.change(&options)
    for name in self.host.names {
      options.logger.log(.warning, "variable applies only to RaftHostOptions", ["name": name])
    }
  }

  /// Applies the variables that are set to the options of a host, including its `server` options.
  @_disfavoredOverload  // So that `environment.configure` alone is the function for a server.
  public func configure(_ options: inout RaftHostOptions) {
    self.change(&options.server)
    self.host.apply(to: &options)
  }

  private static func backups(_ reader: inout VariableReader) throws(ClusterError)
    -> BackupSchedule?
  {
    let interval = try reader.value("BACKUP_INTERVAL", VariableReader.duration)
    let logInterval = try reader.value("BACKUP_LOG_INTERVAL", VariableReader.duration)
    let count = try reader.value("BACKUPS_KEPT", VariableReader.number)
    let logRetention: Duration? = try reader.value("BACKUP_LOG_RETENTION", VariableReader.period)
    let dailyRetention: Duration? = try reader.value(
      "BACKUP_DAILY_RETENTION", VariableReader.period)
    let upload: BackupUpload? = try reader.upload("BACKUP_COMMAND")
    guard let directory = try reader.value("BACKUP_DIRECTORY", VariableReader.directory) else {
      let durations: [Duration?] = [interval, logInterval, logRetention, dailyRetention]
      guard durations.allSatisfy({ $0 == nil }), count == nil, upload == nil else {
        throw reader.error("BACKUP_DIRECTORY", "is not set, but other variables for backups are")
      }
      return nil
    }
    guard logRetention == nil || logInterval != nil else {
      throw reader.error("BACKUP_LOG_INTERVAL", "is not set, but a retention of the log is")
    }
    var schedule = BackupSchedule(in: directory, logEvery: logInterval)
    schedule.logRetention = logRetention
    schedule.dailyRetention = dailyRetention ?? schedule.dailyRetention
    schedule.upload = upload
    if let interval { schedule.interval = interval }
    if let count { schedule.keptCount = Int(clamping: count) }
    return schedule
  }

  private static func security(_ reader: inout VariableReader) throws(ClusterError)
    -> ConnectionSecurity?
  {
    let mode: ConnectionSecurity.Mode? = try reader.choice("TLS_MODE")
    let hosts = try reader.value("TLS_MEMBERS", VariableReader.list)
    guard let directory = try reader.value("TLS", VariableReader.text) else {
      guard mode == nil, hosts == nil else {
        throw reader.error("TLS", "is not set, but other variables for TLS are")
      }
      return nil
    }
    #if TLS
    do {
      return try .tls(
        certificates: directory, names: hosts.map { .dns(members: $0) } ?? .raft,
        mode: mode ?? .require)
    } catch {
      throw reader.error("TLS", "cannot be used: \(error)")
    }
    #else
    throw reader.error("TLS", "names \(directory), but the program was built without the trait TLS")
    #endif
  }
}
