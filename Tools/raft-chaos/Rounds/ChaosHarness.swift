import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing

/// Sets up the network, the programs and a directory for rounds, and cleans up afterwards.
struct ChaosHarness: Sendable {
  /// The arguments of all servers: short timeouts, and files so small that much of the log is
  /// sealed.
  private static let serverArguments = [
    "--heartbeat-interval", "100", "--election-timeout-min", "500",
    "--election-timeout-max", "900",
    "--purge-batch", "50", "--segment-size", "16384", "--scrub-rate", "2m",
    "--flight-records", "8192", "--invariant-checks", "always",
  ]

  let options: ChaosOptions
  let timeline: Timeline
  private let launch: ChaosServer.Launch
  private let directory: TemporaryDirectory

  /// Finds the programs, and makes the directory.
  ///
  /// - Parameter logArguments: How `raft-kv` treats its log.
  init(
    _ options: ChaosOptions,
    logArguments: [String] = ["--snapshot-after", "400", "--entries-kept", "200"]
  ) throws(Failure) {
    self.options = options
    self.timeline = Self.timeline(options)
    var launch = try Self.launch(options)
    if options.runsKV { launch.arguments += logArguments }
    self.directory = try Self.directory(options)
    if options.isEncrypted {
      launch.certificates = IssuedCertificates(in: "\(self.directory.path)/tls", cluster: "chaos")
    }
    self.launch = launch
  }

  /// For programs, standard output has the report alone.
  static func timeline(_ options: ChaosOptions) -> Timeline {
    Timeline(
      output: { text in
        if options.format == .text { Output.write(text) } else { Output.writeError(text) }
      })
  }

  /// Creates the directory of the options, or a temporary one.
  static func directory(_ options: ChaosOptions) throws(Failure) -> TemporaryDirectory {
    guard let directory = options.directory else {
      return try TemporaryDirectory(prefix: "raft-chaos-")
    }
    guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
      throw Failure(.unusable, "\(directory) cannot be made: \(systemMessage(errno))")
    }
    guard let path = realpath(directory, nil) else {
      throw Failure(.unusable, "\(directory) cannot be found: \(systemMessage(errno))")
    }
    defer { free(path) }
    return TemporaryDirectory(existing: String(cString: path))
  }

  /// Finds the server program, and the library that is loaded before it.
  static func programs(_ options: ChaosOptions) throws(Failure) -> (server: String, library: String)
  {
    let sibling = try CurrentExecutable.sibling("raft-kv")
    let server = try options.runsKV ? options.server ?? sibling : CurrentExecutable.path()
    guard access(server, X_OK) == 0 else {
      throw Failure(
        .unusable,
        "no server program at \(server): build it with 'swift build', or name it with "
          + "--server PATH")
    }
    let library = try CurrentExecutable.sibling("libraft-faults.so")
    guard access(library, R_OK) == 0 else {
      throw Failure(
        .unusable, "\(library) is missing: build it with 'swift build --product raft-faults'")
    }
    return (server, library)
  }

  private static func launch(_ options: ChaosOptions) throws(Failure) -> ChaosServer.Launch {
    let (server, library) = try Self.programs(options)
    let store = ["--store", options.store.rawValue]
    var arguments = Self.serverArguments + store
    if options.store == .sqlite {
      arguments += ["--snapshot-rate", "1m"]
      guard SystemTool.path(of: "sqlite3") != nil else {
        throw Failure(.unusable, "--store sqlite needs the program sqlite3")
      }
    }
    return ChaosServer.Launch(
      program: server, library: library, arguments: options.runsKV ? arguments : store,
      syncsLie: options.syncsLie, isSelfHealing: options.isSelfHealing, groups: options.groups,
      isApplication: options.isApplication)
  }

  /// The network that is wanted; starts this program again where that is needed for it.
  func network() async throws(Failure) -> any Network {
    if PrivateNamespace.isInside { return try await NamespaceNetwork() }
    guard self.options.network != .relays else {
      return try ProxyNetwork(delay: self.options.delay)
    }
    guard let entrance = await PrivateNamespace.entrance() else {
      guard self.options.network == .auto else {
        throw Failure(
          .unusable, "the system gives no network namespaces, or ip, unshare or nsenter is missing")
      }
      return try ProxyNetwork(delay: .zero)
    }
    if self.options.directory == nil { self.directory.remove() }
    try PrivateNamespace.enter(entrance, Array(CommandLine.arguments.dropFirst()))
    preconditionFailure("this program is another one now")
  }

  /// Runs rounds one after the other, and reports.
  ///
  /// - Parameters:
  ///   - seeds: A seed for each round.
  ///   - stop: Kept when the rounds shall end before.
  ///   - run: Runs one round with a cluster of its own in a directory.
  func run(
    _ seeds: [UInt64], until stop: Promise<ExitCode>,
    _ run: @escaping @Sendable (ChaosCluster, UInt64, String) async throws(Failure) -> Tally
  ) async throws(Failure) -> Report {
    let network = try await self.network()
    var total = Tally()
    var ending = Ending.finished
    try await EventLoop.with { loop in
      for seed in seeds {
        ending = await self.round(seed, in: network, on: loop, until: stop, &total, run)
        guard case .finished = ending else { break }
      }
    }
    await network.close()
    if total.findings.isEmpty, !self.options.isKept, self.options.directory == nil {
      self.directory.remove()
    }
    switch ending {
    case .failed(let failure): throw failure
    case .stopped(let code): return self.report(total, network, code)
    case .finished:
      return self.report(total, network, total.findings.isEmpty ? .done : .failed)
    }
  }

  private func report(_ total: Tally, _ network: any Network, _ code: ExitCode) -> Report {
    let isKept = !total.findings.isEmpty || self.options.isKept
    let report = TallyReport(
      tally: total, network: network.explanation, kept: isKept ? self.directory.path : nil,
      isApplication: self.options.isApplication)
    return Report(output: self.options.format == .json ? report.json : report.text, code: code)
  }

  private enum Ending: Sendable {
    case finished
    case failed(Failure)
    case stopped(ExitCode)
  }

  private func round(
    _ seed: UInt64, in network: any Network, on loop: EventLoop, until stop: Promise<ExitCode>,
    _ total: inout Tally,
    _ simulation: @escaping @Sendable (ChaosCluster, UInt64, String) async throws(Failure) -> Tally
  ) async -> Ending {
    let location = TemporaryDirectory(existing: "\(self.directory.path)/round-\(seed)")
    guard mkdir(location.path, 0o700) == 0 else {
      return .failed(
        Failure(.unusable, "\(location.path) cannot be made: \(systemMessage(errno))"))
    }
    self.timeline.report("round with seed \(seed)")
    var configuration = HTTPClient.Configuration(connectionsPerServer: 64, idlePerServer: 64)
    do throws(Failure) {
      configuration.security = try self.launch.certificates?.issue(client: "chaos")
    } catch {
      return .failed(error)
    }
    let http = HTTPClient(on: loop, configuration)
    let cluster = ChaosCluster(
      in: network, client: ServerClient(http: http, writesAnywhere: self.options.isSelfHealing),
      directory: location.path, self.launch)
    let result = await stop.race {
      await outcome { try await simulation(cluster, seed, location.path) }
    }
    await cluster.killAll()
    for server in cluster.servers { await server.retire() }
    try? await network.cut([])
    await http.close()
    switch result {
    case nil:
      self.timeline.report("interrupted: all servers are ended")
      return .stopped(stop.current ?? .interrupted)
    case .failure(let failure):
      let words = cluster.everyone.map(\.process.logTail).joined()
      return .failed(
        Failure(
          failure.code,
          "the round with seed \(seed) could not be played: \(failure)\n\(words)"
            + "its files are kept in \(location.path)"))
    case .success(let tally):
      total.add(tally)
      for finding in tally.findings { self.timeline.report("FOUND: \(finding.what)") }
      if tally.findings.isEmpty, !self.options.isKept {
        location.remove()
      } else {
        let report = TallyReport(
          tally: tally, network: network.explanation, kept: location.path,
          isApplication: self.options.isApplication)
        _ = Output.write(report.text, toFile: location.path + "/report")
      }
      return .finished
    }
  }
}
