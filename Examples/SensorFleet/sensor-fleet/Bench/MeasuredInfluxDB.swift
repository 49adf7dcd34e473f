import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftPlatform

/// One server of InfluxDB 1.x, as its package configures it, but without reports about itself.
final class MeasuredInfluxDB: MeasuredStore {
  /// The process and its port change when it starts anew.
  private struct State {
    var child: ChildProcess?
    var port: UInt16 = 1
  }

  /// Ports that the system does not assign by itself; the next one is for backups.
  private static let ports: Range<UInt16> = 10_000..<29_999
  private static let portTries = 10
  private static let startTimeout: Duration = .seconds(30)
  private static let stopTimeout: Duration = .seconds(120)
  private static let database = "bench"

  private let program: String
  private let folder: String
  private let http: HTTPClient
  private let state = Guarded(State())

  let name = "InfluxDB"
  let copies = 1
  var addresses: [SocketAddress] { [.loopback(port: self.state.withLock { $0.port })] }
  var processes: [pid_t] { self.state.withLock { $0.child.map { [$0.pid] } ?? [] } }
  var folders: [String] { ["\(self.folder)/influxdb"] }

  /// - Parameters:
  ///   - program: The path of `influxd`.
  ///   - folder: Where its data, its configuration and its log go.
  ///   - http: The client that creates the database.
  init(program: String, folder: String, http: HTTPClient) {
    self.program = program
    self.folder = folder
    self.http = http
  }

  /// Starts it on free ports, and creates the database.
  func start() async throws(Failure) {
    let request = HTTPRequest(
      .post, "/query?q=\("create database \(Self.database)".percentEncoded)")
    for _ in 0..<Self.portTries {
      self.state.withLock { $0.port = .random(in: Self.ports) }
      try await self.restart()
      let deadline = SteadyClock.now + Self.startTimeout
      while self.isRunning, SteadyClock.now < deadline, !Task.isCancelled {
        let answer = try? await self.http.send(request, to: self.addresses[0], within: .seconds(5))
        if answer?.status == .ok { return }
        try? await ContinuousClock().sleep(for: .milliseconds(50))
      }
      await self.kill()
      if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
    }
    throw Failure(.failed, "\(self.program) does not start: \(self.lastWords)")
  }

  func restart() async throws(Failure) {
    let path = "\(self.folder)/influxdb.conf"
    guard Output.write(self.configuration, toFile: path) else {
      throw Failure(.unusable, "\(path) cannot be written")
    }
    let child = try await ChildProcess.start(
      self.program, ["-config", path], standardError: "\(self.folder)/influxdb.log")
    self.state.withLock { $0.child = child }
  }

  func stop() async throws(Failure) {
    guard let child = self.state.withLock({ $0.child }) else { return }
    child.signal(SIGTERM)
    guard await child.end(within: Self.stopTimeout) != nil else {
      throw Failure(.failed, "\(self.program) does not end")
    }
  }

  /// Kills the process and waits for its end, also in a cancelled task.
  func kill() async {
    guard let child = self.state.withLock({ $0.child }) else { return }
    child.signal(SIGKILL)
    _ = await Task { await child.end(within: .seconds(10)) }.value
  }

  private var isRunning: Bool { self.state.withLock { $0.child?.ended == nil } }

  private var lastWords: String {
    let log = FileContent.bytes(of: "\(self.folder)/influxdb.log") ?? []
    return String(decoding: log, as: UTF8.self).split(separator: "\n").suffix(3)
      .joined(separator: "\n")
  }

  /// What differs from the defaults: places, and what would write beside the readings.
  private var configuration: String {
    let port = self.state.withLock { $0.port }
    let data = self.folders[0]
    return """
      reporting-disabled = true
      bind-address = "127.0.0.1:\(port + 1)"
      [meta]
        dir = "\(data)/meta"
      [data]
        dir = "\(data)/data"
        wal-dir = "\(data)/wal"
        query-log-enabled = false
      [monitor]
        store-enabled = false
      [http]
        bind-address = "127.0.0.1:\(port)"
        log-enabled = false

      """
  }

  func request(storing lines: [UInt8]) -> HTTPRequest {
    HTTPRequest(.post, "/write?db=\(Self.database)&precision=ms", body: lines)
  }

  func unacknowledged(_ response: HTTPResponse) throws(Failure) -> [Int]? {
    if response.status == .noContent { return [] }
    guard response.status.code >= 500 else {
      throw Failure(.failed, "InfluxDB refuses readings: \(response.text)")
    }
    return nil
  }

  func request(for question: SeriesQuestion) -> HTTPRequest {
    let (values, groups) =
      switch question.kind {
      case .readings: ("temperature, battery", "")
      case .hourlyMeans: ("mean(temperature)", " group by time(1h)")
      case .count: ("count(temperature)", "")
      }
    let words =
      "select \(values) from \"device-\(question.device)\" where time >= \(question.times.lowerBound)ms "
      + "and time < \(question.times.upperBound)ms\(groups)"
    return HTTPRequest(.get, "/query?db=\(Self.database)&epoch=ms&q=\(words.percentEncoded)")
  }

  func rows(of answer: JSONNode) throws(JSONError) -> JSONElements {
    try answer["results"][0]["series"][0]["values"].elements()
  }
}
