import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing

/// One server of InfluxDB 1.x, as its package configures it, but without reports about itself.
final class MeasuredInfluxDB: MeasuredStore {
  private static let database = "bench"

  let server: ServerProcess<String>
  private let http: HTTPClient

  let name = "InfluxDB"
  let copies = 1
  var addresses: [SocketAddress] { [self.server.api] }
  var processes: [pid_t] { self.server.child.map { [$0.pid] } ?? [] }
  var directories: [String] { [self.server.data] }

  /// - Parameters:
  ///   - program: The path of `influxd`.
  ///   - directory: Where its data, its configuration and its log go.
  ///   - http: The client that creates the database.
  init(program: String, directory: String, http: HTTPClient) throws(Failure) {
    let (index, path) = (
      try ServerLocation(data: "\(directory)/influxdb"), "\(directory)/influxdb.conf"
    )
    guard Output.write(Self.configuration(at: index), toFile: path) else {
      throw Failure(.unusable, "\(path) cannot be written")
    }
    self.server = ServerProcess("influxd", at: index) { _ in [program, "-config", path] }
    self.http = http
  }

  /// Starts it, and creates the database.
  func start() async throws(Failure) {
    let request = HTTPRequest(
      .post, "/query?q=\("create database \(Self.database)".percentEncoded)")
    try await self.server.launch()
    try await poll(for: "InfluxDB to start", within: .seconds(60)) { () throws(Failure) -> Void? in
      guard self.server.isRunning else {
        throw Failure(.failed, "InfluxDB does not start: \(self.server.logTail)")
      }
      let response = try? await self.http.send(request, to: self.server.api, within: .seconds(5))
      return response?.status == .ok ? () : nil
    }
  }

  func restart() async throws(Failure) { try await self.server.launch() }

  func stop() async throws(Failure) { try await self.server.stop(within: .seconds(120)) }

  /// What differs from the defaults: locations, and what would write beside the readings.
  private static func configuration(at location: ServerLocation) -> String {
    let data = location.data
    return """
      reporting-disabled = true
      bind-address = "\(location.raft)"
      [meta]
        dir = "\(data)/meta"
      [data]
        dir = "\(data)/data"
        wal-dir = "\(data)/wal"
        query-log-enabled = false
      [monitor]
        store-enabled = false
      [http]
        bind-address = "\(location.api)"
        log-enabled = false

      """
  }

  func request(storing lines: [UInt8]) -> HTTPRequest {
    HTTPRequest(.post, "/write?db=\(Self.database)&precision=ms", body: lines)
  }

  func unacknowledged(_ response: HTTPResponse) throws(Failure) -> [Int]? {
    if response.status == .noContent { return [] }
    guard response.status.code >= 500 else {
      throw Failure(.failed, "InfluxDB rejected readings: \(response.text)")
    }
    return nil
  }

  func request(for request: MeasuredQuery) -> HTTPRequest {
    let (values, groups) =
      switch request.kind {
      case .readings: ("temperature, battery", "")
      case .hourlyMeans: ("mean(temperature)", " group by time(1h)")
      case .count: ("count(temperature)", "")
      }
    let words =
      "select \(values) from \"device-\(request.device)\" where time >= \(request.times.lowerBound)ms "
      + "and time < \(request.times.upperBound)ms\(groups)"
    return HTTPRequest(.get, "/query?db=\(Self.database)&epoch=ms&q=\(words.percentEncoded)")
  }

  func rows(of response: JSONNode) throws(JSONError) -> JSONElements {
    try response["results"][0]["series"][0]["values"].elements()
  }
}
