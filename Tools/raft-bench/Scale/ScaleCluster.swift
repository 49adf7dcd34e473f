import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import RaftSockets

/// Three processes of `raft-bench serve-scale`, as the measuring process sees them.
///
/// It passes each step of a workload to the running server that leads the most groups.
struct ScaleCluster: ScaleWorkload {
  /// The processor time of some processes, and the time of the clock, that a step has taken.
  struct Cost {
    let seconds: Double
    let processorSeconds: Double
  }

  let servers = ServerList<Int>()
  private let http: HTTPClient

  /// The addresses at which clients reach the servers.
  var peers: [String] { self.servers.all.map { "\($0.raft)" } }

  /// The resident memory of the server that has most, in bytes.
  var memory: Int {
    self.running.compactMap(\.child).map { ProcessFigures.memory(of: "\($0.pid)") }.max() ?? 0
  }

  private var running: [ServerProcess<Int>] { self.servers.all.filter(\.isRunning) }

  init(_ measured: ScaleCase, _ options: ScaleOptions, in directory: String, _ http: HTTPClient)
    throws
  {
    self.http = http
    let program = try CurrentExecutable.path()
    let locations = try (0..<3).map {
      try options.ports.location(of: $0, data: "\(directory)/\($0 + 1)")
    }
    let peers = locations.map { "\($0.raft)" }.joined(separator: ",")
    for (id, location) in zip(1..., locations) {
      let command: [String] = [
        program, "serve-scale", "--id", "\(id)", "--data", location.data, "--peers", peers,
        "--api-addr", "\(location.api)", "--raft-addr", "\(location.raft)",
        "--interval", "\(options.timerSeconds)", "--parent", "\(getpid())",
      ]
      self.servers.add(ServerProcess(id, at: location) { _ in command + measured.arguments })
    }
  }

  /// Starts the servers, and waits until each is ready.
  func start(_ servers: [ServerProcess<Int>]) async throws {
    for server in servers { try await server.launch() }
    for server in servers where await server.child?.line(within: .scaleLimit) == nil {
      throw BenchFailure("server \(server.id) has not become ready")
    }
  }

  /// Runs a step, and returns its cost for the servers that run at its end.
  ///
  /// - Parameter counted: Selects among those servers.
  func cost(
    for counted: (ServerProcess<Int>) -> Bool = { _ in true }, of step: () async throws -> Void
  ) async throws -> Cost {
    func processorTimes() -> [Int32: Int64] {
      let processes = self.running.filter(counted).compactMap { $0.child?.pid }
      return Dictionary(uniqueKeysWithValues: processes.map { ($0, raft_processor_time($0)) })
    }
    let before = processorTimes()
    let duration = try await ContinuousClock().measure(step)
    let nanoseconds = processorTimes().reduce(0) { $0 + $1.value - (before[$1.key] ?? 0) }
    if let failure = self.servers.all.flatMap(\.failures).first { throw BenchFailure(failure) }
    return Cost(seconds: duration / .seconds(1), processorSeconds: Double(nanoseconds) / 1e9)
  }

  /// The running server that leads the most groups; any running one if none leads.
  func busiest() async throws -> ServerProcess<Int> {
    var busiest: (server: ServerProcess<Int>, leaderCount: Int)?
    for server in self.running {
      let count = Int(try await self.request("/leaders", at: server)) ?? 0
      if count > busiest?.leaderCount ?? -1 { busiest = (server, count) }
    }
    guard let busiest else { throw BenchFailure("no server is running") }
    return busiest.server
  }

  func fill() async throws { try await self.request("/fill", at: self.busiest()) }

  func call(_ numbers: Range<Int>) async throws {
    let path = "/call?first=\(numbers.lowerBound)&count=\(numbers.count)"
    try await self.request(path, at: self.busiest())
  }

  func resume() async throws { try await self.request("/resume", at: self.busiest()) }

  /// Asks every server, since each must have all that the cluster was filled with.
  func verify() async throws {
    for server in self.servers.all { try await self.request("/verify", at: server) }
  }

  @discardableResult
  private func request(_ path: String, at server: ServerProcess<Int>) async throws -> String {
    let response = try await self.http.send(
      HTTPRequest(.get, path), to: server.api, within: ScaleServer.stepLimit)
    guard response.status == .ok else { throw BenchFailure("\(path): \(response.text)") }
    return response.text
  }
}
