import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing

/// What a cluster shares with the test systems and other clusters beside it.
final class ChaosEnvironment: Sendable {
  /// The paths of the programs.
  struct Programs: Sendable {
    let server: String, library: String, raftctl: String, env: String

    /// Finds them.
    init(_ options: ChaosOptions) throws(Failure) {
      (self.server, self.library) = try ChaosHarness.programs(options)
      self.raftctl = try CurrentExecutable.sibling("raftctl")
      guard access(self.raftctl, X_OK) == 0 else {
        throw Failure(
          .unusable, "\(self.raftctl) is missing: build it with 'swift build --product raftctl'")
      }
      guard let env = SystemTool.path(of: "env") else {
        throw Failure(.unusable, "'env' is not installed")
      }
      self.env = env
    }
  }

  /// The options of raft-kv, with a log so short that servers catch up by snapshots.
  private static let serverArguments = [
    "--forward-writes", "--allow-operators", "--snapshot-after", "200", "--entries-kept", "50",
    "--purge-batch", "20", "--segment-size", "64k", "--reserve-size", "0", "--flight-records",
    "8192",
  ]

  let options: OrchestrateOptions
  let directory: String
  let http: HTTPClient
  let timeline: Timeline
  /// The control file of all processes, by which their lookups become slow.
  let names: FaultControl
  /// Every server that was created here.
  let processes = ServerList<String>()
  private let programs: Programs
  private let numbers = Guarded(0)
  private let counts = Guarded<[String: Int]>([:])

  /// Creates the directory.
  init(
    _ options: OrchestrateOptions, _ programs: Programs, in directory: String, http: HTTPClient,
    timeline: Timeline
  ) throws(Failure) {
    guard mkdir(directory, 0o700) == 0 else {
      throw Failure(.unusable, "\(directory) cannot be made: \(systemMessage(errno))")
    }
    (self.options, self.programs, self.directory) = (options, programs, directory)
    (self.http, self.timeline) = (http, timeline)
    self.names = try FaultControl(at: directory + "/faults")
  }

  /// How often things have happened, for the report.
  var effects: [String: Int] { self.counts.withLock { $0 } }

  /// Adds to ``effects``.
  func count(_ effect: String, _ number: Int = 1) {
    if number > 0 { self.counts.withLock { $0[effect, default: 0] += number } }
  }

  /// A number that no other call returns.
  func uniqueNumber() -> Int {
    self.numbers.withLock { number in
      number += 1
      return number
    }
  }

  // MARK: Programs

  /// The name and port by which servers reach this loopback address.
  static func name(of address: SocketAddress) -> String {
    "server-\(address.port).localhost:\(address.port)"
  }

  private var preload: [String] {
    [self.programs.env] + preloadVariables(for: self.programs.library)
      + ["RAFT_FAULTS_CONTROL=\(self.names.path)"]
  }

  /// Creates a server with an empty volume; like those of the deployment files, it is given no ID.
  func server(
    _ label: String, at raft: SocketAddress, peers: [SocketAddress], clusterName: String?,
    arguments: [String]
  )
    throws(Failure) -> ServerProcess<String>
  {
    let location = ServerLocation(
      api: try .freePort(), raft: raft, data: "\(self.directory)/\(label)")
    var words = self.preload + [self.programs.server, "serve", "--data", location.data]
    words += ["--api-addr", "\(location.api)", "--raft-addr", "\(raft)", "--parent", "\(getpid())"]
    words += ["--advertise-raft-addr", Self.name(of: raft)]
    words += ["--peers", peers.map(Self.name).joined(separator: ",")]
    words += ["--store", self.options.shared.store.rawValue]
    words += clusterName.map { ["--cluster-name", $0] } ?? []
    words += ["--election-timeout-min", "\(self.options.electionTimeout)"]
    if let groups = self.options.shared.groups {
      words += ["--groups", "\(groups)", "--small"]
    } else {
      words += ["--election-timeout-max", "\(self.options.electionTimeout * 9 / 5)"]
      words += Self.serverArguments
    }
    let server = ServerProcess(label, at: location) { [words] _ in words + arguments }
    self.processes.add(server)
    return server
  }

  /// The directory of a deployment's scheduled backups.
  func backups(of deployment: String) -> String { "\(self.directory)/\(deployment)-backups" }

  /// The options with which the server of an ordinal looks after its cluster, if it shall.
  func autopilotArguments(of deployment: String, _ ordinal: Int, isLearner: Bool) -> [String] {
    guard self.options.hasAutopilot else { return [] }
    mkdir(self.backups(of: deployment), 0o700)
    let timeout = Int(self.options.deadVoterTimeout / .milliseconds(1))
    return ["--zone", ["a", "b", "c"][ordinal % 3], "--preferred-zone", "a"]
      + ["--dead-voter-timeout", "\(timeout)", "--promote-learners"]
      + (isLearner ? ["--learner"] : [])
      + ["--backup-dir", self.backups(of: deployment), "--backup-interval", "5"]
  }

  /// Runs `raftctl`, and returns its exit status with its output and last complaint.
  func raftctl(_ words: [String]) async throws(Failure) -> Report {
    let (log, command) = (
      self.directory + "/raftctl.log", self.preload + [self.programs.raftctl] + words
    )
    let known = FileContent.bytes(of: log)?.count ?? 0
    let child = try await ChildProcess.start(command[0], Array(command[1...]), standardError: log)
    let ending = await child.end(within: self.options.timeout)
    child.signal(SIGKILL)
    if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
    let note = String(decoding: FileContent.bytes(of: log)?.dropFirst(known) ?? [], as: UTF8.self)
    guard case .exited(let status) = ending, let code = ExitCode(rawValue: status), code != .usage
    else {
      let how = ending.map { "\($0)" } ?? "no end"
      throw Failure(.failed, "raftctl \(words.joined(separator: " ")): \(how) \(note)")
    }
    return Report(output: child.output, note: note, code: code)
  }
}
