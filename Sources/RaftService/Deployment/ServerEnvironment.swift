public import Raft
import RaftCluster
import RaftPlatform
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
/// `docs/operating/deploying.md` lists the variables.
public struct ServerEnvironment: Sendable {
  /// The `host:port` to listen at for other servers, from `RAFT_ADDRESS`.
  public let address: String
  /// The data directory, from `RAFT_DIRECTORY`.
  public let directory: String
  /// The `host:port` of each initial server, from `RAFT_PEERS`.
  public let peers: [String]
  /// The node ID, if `RAFT_ID` gives one.
  public let id: NodeID?
  /// The `host:port` for ``RaftServer/serveProbesAndMetrics(at:)``, if `RAFT_PROBE_ADDRESS` gives one.
  public let probeAddress: String?
  private let change: @Sendable (inout ServerOptions) -> Void

  /// Reads the variables, and the certificates that they name.
  ///
  /// An empty variable is an error, so that a mistake in a template starts no server without its
  /// certificates. An unknown one with the prefix causes a warning in the server's log.
  ///
  /// Quotes around a value are part of it, and cause a warning. A directory in quotes is an error,
  /// unless it exists under that name and so may hold the server's data.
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
    let (backups, security) = try (Self.backups(&reader), Self.security(&reader))
    let operators = try reader.value("ALLOW_OPERATORS", VariableReader.flag)
    let clients = try reader.value("ALLOW_CLIENTS", VariableReader.flag)
    let delay = try reader.value("SHUTDOWN_DELAY", VariableReader.duration)
    let level: NodeLogger.Level? = try reader.choice("LOG_LEVEL")
    let format: NodeLogger.Format? = try reader.choice("LOG_FORMAT")
    self.change = { [unknown = reader.unknownNames, quoted = reader.quotedNames] options in
      options.advertisedAddress = advertised ?? options.advertisedAddress
      options.clusterName = name ?? options.clusterName
      options.zone = zone ?? options.zone
      options.restore = restore ?? options.restore
      options.backups = backups ?? options.backups
      options.transport.security = security ?? options.transport.security
      options.allowsOperators = operators ?? options.allowsOperators
      options.allowsClients = clients ?? options.allowsClients
      options.shutdownDelay = delay ?? options.shutdownDelay
      options.logger.level = level ?? options.logger.level
      if let format { options.logger = .standardError(level: options.logger.level, format: format) }
      for name in unknown { options.logger.log(.warning, "variable is unknown", ["name": name]) }
      for name in quoted {
        options.logger.log(.warning, "quotes are part of a variable's value", ["name": name])
      }
    }
  }

  /// Sets the options that have a variable, and leaves the others; a host passes its `server` options.
  public func configure(_ options: inout ServerOptions) {
    self.change(&options)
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
    schedule.dailyRetention = dailyRetention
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

/// Reads the variables with a prefix, and remembers which were asked for.
private struct VariableReader {
  /// What a value must be, in words, and how it is read.
  typealias Syntax<Value> = (name: String, read: @Sendable (String) -> Value?)

  static let text: Syntax<String> = ("text", { $0 })
  /// With quotes, an absolute path would be created below the working directory, and not on its volume.
  static let directory: Syntax<String> = (
    "a path without quotes around it", { Self.isQuoted($0) && access($0, F_OK) != 0 ? nil : $0 }
  )
  static let number: Syntax<UInt64> = ("a number", { UInt64($0) })
  static let duration: Syntax<Duration> = ("a time such as 30s or 2h", { Duration(spelled: $0) })
  static let period: Syntax<Duration> = ("a time such as 7d or 4w", Self.duration.read)
  static let flag: Syntax<Bool> = (
    "true or false",
    {
      ["true": true, "1": true, "yes": true, "false": false, "0": false, "no": false][
        $0.lowercased()]
    }
  )
  static let address: Syntax<String> = (
    "HOST:PORT", { (try? SocketAddress(parsing: $0)) == nil ? nil : $0 }
  )
  static let list: Syntax<[String]> = (
    "a list with commas", { $0.split { $0 == "," || $0.isWhitespace }.map(String.init) }
  )
  static let addresses: Syntax<[String]> = (
    "a list of HOST:PORT with commas",
    { Self.list.read($0).flatMap { $0.allSatisfy { Self.address.read($0) != nil } ? $0 : nil } }
  )

  private let prefix: String
  private var unread: [String: String] = [:]
  /// The variables that were accepted with quotes around their value.
  private(set) var quotedNames: [String] = []

  init(_ prefix: String, _ variables: [String: String]?) {
    self.prefix = prefix
    self.unread = (variables ?? Self.processVariables).filter { $0.key.hasPrefix(prefix) }
  }

  /// Whether a value has the quotes that a shell would have removed, and that `docker run --env-file` keeps.
  private static func isQuoted(_ text: String) -> Bool {
    text.count > 1 && text.first == text.last && (text.first == "\"" || text.first == "'")
  }

  private static var processVariables: [String: String] {
    var (variables, index): ([String: String], Int) = ([:], 0)
    while let entry = environ[index] {
      let parts = String(cString: entry).split(
        separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      if parts.count == 2 { variables[String(parts[0])] = String(parts[1]) }
      index += 1
    }
    return variables
  }

  /// The names that nobody has asked for, except those that Kubernetes sets for a service.
  var unknownNames: [String] {
    self.unread.keys.filter {
      !self.prefix.isEmpty && !$0.hasSuffix("_SERVICE_HOST")
        && !$0.split(separator: "_").contains("PORT")
    }.sorted()
  }

  func error(_ name: String, _ problem: String) -> ClusterError {
    ClusterError(.invalid, "\(self.prefix)\(name) \(problem)")
  }

  mutating func value<Value>(_ name: String, _ syntax: Syntax<Value>) throws(ClusterError) -> Value?
  {
    guard
      var text = self.unread.removeValue(forKey: self.prefix + name)?.drop(while: \.isWhitespace)
    else { return nil }
    // A file from Windows leaves a carriage return.
    while text.last?.isWhitespace == true { text.removeLast() }
    guard !text.isEmpty else { throw self.error(name, "is empty: give it a value, or unset it") }
    guard let value = syntax.read(String(text)) else {
      throw self.error(name, "must be \(syntax.name), not '\(text.prefix(200))'")
    }
    if Self.isQuoted(String(text)) { self.quotedNames.append(self.prefix + name) }
    return value
  }

  /// Reads a command, which no error repeats, since it may hold secrets.
  mutating func upload(_ name: String) throws(ClusterError) -> BackupUpload? {
    guard let line: String = try self.value(name, Self.text) else { return nil }
    // The quotes of a command only group its words.
    self.quotedNames.removeAll { [prefix] in $0 == prefix + name }
    do {
      return try BackupUpload(commandLine: line)
    } catch {
      throw self.error(name, "cannot be used: \(error.message)")
    }
  }

  mutating func required<Value>(_ name: String, _ syntax: Syntax<Value>) throws(ClusterError)
    -> Value
  {
    guard let value = try self.value(name, syntax) else { throw self.error(name, "is not set") }
    return value
  }

  mutating func choice<Choice: RawRepresentable<String> & CaseIterable & SendableMetatype>(
    _ name: String
  )
    throws(ClusterError) -> Choice?
  {
    let words = Choice.allCases.map(\.rawValue).joined(separator: " or ")
    return try self.value(name, (words, { Choice(rawValue: $0.lowercased()) }))
  }
}
