import RaftCommandLine
import RaftJSON
import RaftServing

/// What was measured of real servers: a row for each distance, number of clients and system.
struct ClusterReport: Sendable {
  /// One system under so many clients.
  struct Row: Sendable {
    let system: ServerSystem
    let clients: Int
    /// Between the servers, in milliseconds; `nil` for direct connections.
    let roundTrip: Int?
    /// The figures of each round, in the order of ``ClusterReport/columns``.
    var rounds: [[Double]] = []

    /// The middle value of the figure with this name; of errors the sum, so that none is hidden.
    func median(_ name: String) -> Double {
      guard let column = ClusterReport.columns.firstIndex(where: { $0.name == name }) else {
        preconditionFailure("no figure is called \(name)")
      }
      let values = self.rounds.map { $0[column] }
      return name == "errors" ? values.reduce(0, +) : values.sorted()[values.count / 2]
    }

    /// The latency with this name as a multiple of the round trip.
    func inRoundTrips(_ name: String) -> Double? {
      self.roundTrip.map { self.median(name) / 1e3 / Double($0) }
    }
  }

  /// What is shown of a row: the figure's name in JSON, and what stands above it.
  private static let columns = [
    (name: "operationsPerSecond", title: "a second"), (name: "p50Microseconds", title: "p50 us"),
    (name: "p99Microseconds", title: "p99 us"), (name: "p999Microseconds", title: "p99.9 us"),
    (name: "cpuMicroseconds", title: "CPU us"),
    (name: "clientCPUMicroseconds", title: "clients' CPU"),
    (name: "errors", title: "errors"),
  ]

  let options: ClusterOptions
  let systems: [ServerSystem]
  /// Whether etcd is called over gRPC, and not through its JSON gateway.
  let usesGRPC: Bool
  /// The versions of the other programs, by name.
  var versions: [String: String] = [:]
  private(set) var rows: [Row] = []

  init(options: ClusterOptions, systems: [ServerSystem], usesGRPC: Bool = false) {
    self.options = options
    self.systems = systems
    self.usesGRPC = usesGRPC
  }

  /// Adds what a round has shown.
  ///
  /// - Parameter processorTime: What the servers used meanwhile, in nanoseconds.
  mutating func add(
    _ outcome: ClientLoad.Outcome, processorTime: UInt64, of system: ServerSystem, clients: Int,
    roundTrip: Int? = nil
  ) {
    let count = Double(max(1, outcome.operations))
    let latencies = [0.5, 0.99, 0.999].map { Double(outcome.latencies.latency($0)) / 1e3 }
    let figures =
      [outcome.operationsPerSecond] + latencies + [
        Double(processorTime) / 1e3 / count, Double(outcome.processorTime) / 1e3 / count,
        Double(outcome.rejections + outcome.errors),
      ]
    let index =
      self.rows.firstIndex {
        ($0.system, $0.clients) == (system, clients) && $0.roundTrip == roundTrip
      }
      ?? self.rows.count
    if index == self.rows.count {
      self.rows.append(Row(system: system, clients: clients, roundTrip: roundTrip))
    }
    self.rows[index].rounds.append(figures)
  }

  // MARK: Telling

  /// The name of a system; that of etcd says how it was called.
  func title(of system: ServerSystem) -> String {
    system == .etcd ? "etcd (\(self.api(of: system)))" : system.rawValue
  }

  /// Such as "etcd 3.4.23, h2load nghttp2/1.52.0".
  var versionsText: String {
    self.versions.map { "\($0) \($1)" }.sorted().joined(separator: ", ")
  }

  private func api(of system: ServerSystem) -> String {
    system != .etcd ? "HTTP" : self.usesGRPC ? "gRPC" : "JSON gateway"
  }

  private func megabytesPerSecond(of row: Row) -> Double {
    row.median("operationsPerSecond") * Double(self.options.valueBytes) / 1e6
  }

  /// One line for a program.
  var json: String {
    JSONWriter.line { writer in
      writer.member("servers", self.options.servers)
      writer.member("rounds", self.options.rounds)
      writer.member("seconds", self.options.seconds)
      writer.member("valueBytes", self.options.valueBytes)
      writer.member("keys", self.options.keys)
      writer.member("reads", self.options.reads)
      writer.member("jitterMilliseconds", self.options.jitter)
      writer.member("pauseMilliseconds", self.options.pause)
      writer.member("versions") { writer in
        writer.object { writer in
          for (name, version) in self.versions.sorted(by: <) { writer.member(name, version) }
        }
      }
      writer.member("rows") { writer in
        writer.array(self.rows) { writer, row in writer.object { self.write(row, to: &$0) } }
      }
    }
  }

  private func write(_ row: Row, to writer: inout JSONWriter) {
    writer.member("system", row.system.rawValue)
    writer.member("clients", row.clients)
    for (name, _) in Self.columns { writer.member(name) { $0.write(Figure(row.median(name))) } }
    writer.member("api", self.api(of: row.system))
    writer.member("megabytesPerSecond") { $0.write(Figure(self.megabytesPerSecond(of: row))) }
    if let roundTrip = row.roundTrip { writer.member("roundTripMilliseconds", roundTrip) }
    for percentile in ["p50", "p99"] {
      guard let trips = row.inRoundTrips("\(percentile)Microseconds") else { continue }
      writer.member("\(percentile)RoundTrips") { $0.write(Figure(trips)) }
    }
  }

  /// A table for a person.
  var text: String {
    let load =
      switch self.options.reads {
      case 0: "writes"
      case 100: "linearizable reads"
      case let share: "writes, \(share) % of them linearizable reads"
      }
    var heading =
      "\(self.options.servers) servers, \(load), values of \(self.options.valueBytes) bytes, "
      + "\(self.options.keys) keys"
    if self.usesGRPC { heading += " (one over gRPC)" }
    if self.options.jitter > 0 { heading += ", jitter of \(self.options.jitter) ms" }
    if self.options.pause > 0 { heading += ", pauses of up to \(self.options.pause) ms" }
    if !self.versions.isEmpty { heading += "\n\(self.versionsText)" }
    let distance = self.options.roundTrips.isEmpty ? [] : ["RTT ms", "p50 RTT", "p99 RTT", "MB/s"]
    let head = ["", "clients"] + distance + Self.columns.map(\.title)
    return heading + "\n" + TextTable.aligned([head] + self.rows.map(self.cells), left: 1)
  }

  private func cells(of row: Row) -> [String] {
    var cells = [self.title(of: row.system), "\(row.clients)"]
    if let roundTrip = row.roundTrip {
      cells.append("\(roundTrip)")
      cells += ["p50Microseconds", "p99Microseconds"].compactMap {
        row.inRoundTrips($0)?.rounded(to: 2)
      }
      cells.append(self.megabytesPerSecond(of: row).rounded(to: 1))
    }
    return cells + Self.columns.map { "\(Int(row.median($0.name).rounded()))" }
  }
}
