import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing

/// A query about one device, which each system translates into its own language.
struct MeasuredQuery: Equatable, Sendable {
  /// What the response contains.
  enum Kind: Equatable, Sendable {
    /// All readings, with all values.
    case readings
    /// The mean temperature of each hour.
    case hourlyMeans
    /// How many temperatures there are.
    case count
  }

  let kind: Kind
  let device: Int
  /// In milliseconds since 1970.
  var times: Range<Int64>
}

/// What processes and directories take of the machine.
enum ProcessUse {
  /// The processor time of a process, user and system; zero if it has ended.
  static func processorTime(of process: pid_t) -> Duration {
    .nanoseconds(max(raft_processor_time(process), 0))
  }

  /// The most memory that a process ever had, in bytes; 0 if it has ended.
  static func peakMemory(of process: pid_t) -> Int {
    Int(raft_peak_memory(process))
  }

  /// The disk space of a directory with its content, in bytes.
  static func diskBytes(of path: String) -> Int {
    var status = stat()
    guard lstat(path, &status) == 0 else { return 0 }
    let own = Int(status.st_blocks) * 512
    guard status.st_mode & S_IFMT == S_IFDIR else { return own }
    let names = (try? SystemFileSystem().names(in: path)) ?? []
    return names.reduce(own) { $0 + Self.diskBytes(of: "\(path)/\($1)") }
  }
}

/// Servers on this machine that store readings; the benchmark treats all kinds of them alike.
protocol MeasuredStore: Sendable {
  /// The heading of its column.
  var name: String { get }
  /// On how many disks each reading is.
  var copies: Int { get }
  /// Where the servers take requests; the same after a restart.
  var addresses: [SocketAddress] { get }
  /// The running servers, always in the same order.
  var processes: [pid_t] { get }
  /// Where the data is.
  var directories: [String] { get }

  /// Starts the servers for the first time.
  func start() async throws(Failure)
  /// Ends them in order, and waits for that.
  func stop() async throws(Failure)
  /// Starts them again; they need not respond yet.
  func restart() async throws(Failure)

  /// The request that stores these lines.
  func request(storing lines: [UInt8]) -> HTTPRequest
  /// The indexes of the lines that are to be sent again; `nil` for all.
  ///
  /// - Throws: ``Failure`` if the lines are wrong.
  func unacknowledged(_ response: HTTPResponse) throws(Failure) -> [Int]?
  /// The HTTP request for the query.
  func request(for request: MeasuredQuery) -> HTTPRequest
  /// The rows of a response, each with its time and a value.
  func rows(of response: JSONNode) throws(JSONError) -> JSONElements
}

/// The fleet of a rig.
struct MeasuredFleet: MeasuredStore {
  let rig: LocalFleet
  let options: BenchOptions

  var name: String { "sensor-fleet" }
  var copies: Int { self.options.replicas }
  var addresses: [SocketAddress] { self.rig.all.map(\.api) }
  var processes: [pid_t] { self.rig.all.compactMap(\.child?.pid) }
  var directories: [String] { self.rig.all.map(\.data) }

  func start() async throws(Failure) {
    try await self.rig.form(
      servers: self.options.servers, shards: self.options.shards, replicas: self.options.replicas,
      inMotion: 4)
    // Else the first readings would be on fewer disks.
    try await self.rig.settle("all replicas to be in sync")
  }

  func stop() async throws(Failure) { try await self.rig.stopAll() }

  /// Starts all servers at once, as after a power failure.
  func restart() async throws(Failure) {
    try await self.rig.servers.concurrently { try await $0.start() }
  }

  func request(storing lines: [UInt8]) -> HTTPRequest {
    HTTPRequest(.post, "/ingest?precision=ms", body: lines)
  }

  func unacknowledged(_ response: HTTPResponse) throws(Failure) -> [Int]? {
    // A server that cannot take any reading responds with text.
    guard let reply = try? JSONDocument(response.body).root else { return nil }
    guard let rejected = try? reply["rejected"].elements().count(where: { _ in true }),
      rejected == 0,
      let missing = try? reply["unacknowledged"].elements().map({ try $0.int() - 1 })
    else { throw Failure(.failed, "sensor-fleet rejected readings: \(response.text)") }
    return missing
  }

  func request(for request: MeasuredQuery) -> HTTPRequest {
    var target =
      "/query?device=device-\(request.device)&from=\(request.times.lowerBound)"
      + "&to=\(request.times.upperBound)&time-unit=ms"
    switch request.kind {
    case .readings: break
    case .hourlyMeans: target += "&value=temperature&aggregate=mean&every=3600000"
    case .count: target += "&value=temperature&aggregate=count"
    }
    return HTTPRequest(.get, target)
  }

  func rows(of response: JSONNode) throws(JSONError) -> JSONElements {
    try response["values"]["temperature"].elements()
  }
}
