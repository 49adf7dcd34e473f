import RaftCommandLine

/// The options of the demonstration.
struct DemoOptions: Equatable, Sendable {
  /// A table of real readings; `nil` for generated ones.
  let csv: String?
  /// The seed of the generated readings.
  let seed: UInt64
  /// Whether the servers' directories are kept.
  let isDataKept: Bool

  init(_ arguments: Arguments) throws(UsageError) {
    self.csv = arguments.value("csv")
    self.seed = try arguments.number("seed", in: 0...UInt64.max) ?? 1
    self.isDataKept = arguments.has("keep")
  }
}

/// The options of the benchmark.
struct BenchOptions: Equatable, Sendable {
  let seconds: Int
  /// How many readings to store, and then to query; `nil` to store for some seconds.
  let readings: Int?
  /// The program of InfluxDB to measure in the same way; `nil` for none.
  let influxd: String?
  let batch: Int
  let clients: Int
  let servers: Int
  let replicas: Int
  let shards: Int

  init(_ arguments: Arguments) throws(UsageError) {
    self.seconds = try arguments.number("seconds", in: 1...3600) ?? 10
    self.readings = try arguments.magnitude(
      "readings", in: NumberedReadings.devices...1_000_000_000)
    self.influxd = arguments.value("influxd")
    self.batch =
      try arguments.number("batch", in: 1...10_000) ?? (self.readings == nil ? 500 : 5000)
    self.clients = try arguments.number("clients", in: 1...1024) ?? 16
    self.servers = try arguments.number("servers", in: 1...9) ?? 3
    self.replicas = try arguments.number("replicas", in: 1...9) ?? 2
    self.shards = try arguments.number("shards", in: 1...4096) ?? 8
    guard self.replicas <= self.servers else {
      throw arguments.error("--replicas \(self.replicas) needs as many --servers")
    }
    if self.readings != nil, arguments.has("seconds") {
      throw arguments.error("--seconds and --readings both say when to end: choose")
    }
    if self.readings == nil, arguments.has("influxd") {
      throw arguments.error("--influxd needs --readings")
    }
  }
}
