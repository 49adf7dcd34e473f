import RaftCommandLine
import RaftJSON

/// What was measured of real servers: a row for each number of clients and each system.
struct ClusterReport: Sendable {
  /// One system under so many clients.
  struct Row: Sendable {
    let system: ServerSystem
    let clients: Int
    /// The figures of each round, in the order of ``ClusterReport/columns``.
    var rounds: [[Double]] = []

    /// The middle value of the figure with this name.
    func median(_ name: String) -> Double {
      guard let column = ClusterReport.columns.firstIndex(where: { $0.name == name }) else {
        preconditionFailure("no figure is called \(name)")
      }
      return self.rounds.map { $0[column] }.sorted()[self.rounds.count / 2]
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
  private var rows: [Row] = []

  init(options: ClusterOptions, systems: [ServerSystem]) {
    self.options = options
    self.systems = systems
  }

  /// Adds what a round has shown.
  ///
  /// - Parameter processorTime: What the servers used meanwhile, in nanoseconds.
  mutating func add(
    _ outcome: ClientLoad.Outcome, processorTime: UInt64, of system: ServerSystem, clients: Int
  ) {
    let count = Double(max(1, outcome.operations))
    let latencies = [0.5, 0.99, 0.999].map { Double(outcome.latencies.latency($0)) / 1e3 }
    let figures =
      [outcome.operationsPerSecond] + latencies + [
        Double(processorTime) / 1e3 / count, Double(outcome.processorTime) / 1e3 / count,
        Double(outcome.refusals + outcome.errors),
      ]
    let place =
      self.rows.firstIndex { $0.system == system && $0.clients == clients } ?? self.rows.count
    if place == self.rows.count { self.rows.append(Row(system: system, clients: clients)) }
    self.rows[place].rounds.append(figures)
  }

  // MARK: Telling

  /// One line for a program.
  var json: String {
    var writer = JSONWriter()
    writer.object { writer in
      writer.member("servers", self.options.servers)
      writer.member("rounds", self.options.rounds)
      writer.member("seconds", self.options.seconds)
      writer.member("valueBytes", self.options.valueBytes)
      writer.member("keys", self.options.keys)
      writer.member("reads", self.options.reads)
      writer.member("rows") { writer in
        writer.array(self.rows) { writer, row in
          writer.object { writer in
            writer.member("system", row.system.rawValue)
            writer.member("clients", row.clients)
            for (name, _) in Self.columns {
              writer.member(name) { $0.write(Figure(row.median(name))) }
            }
          }
        }
      }
    }
    return String(decoding: writer.finish(), as: UTF8.self)
  }

  /// A table for a person.
  var text: String {
    let load =
      switch self.options.reads {
      case 0: "writes"
      case 100: "linearizable reads"
      case let share: "writes, \(share) % of them linearizable reads"
      }
    let head = ["", "clients"] + Self.columns.map(\.title)
    let rows = self.rows.map { row in
      [row.system.rawValue, "\(row.clients)"]
        + Self.columns.map { "\(Int(row.median($0.name).rounded()))" }
    }
    return """
      \(self.options.servers) servers, \(load), values of \(self.options.valueBytes) bytes, \
      \(self.options.keys) keys

      """ + TextTable.aligned([head] + rows, left: 1)
  }

  /// Latencies over the requests a second, with the number of clients at each point.
  var chart: Chart {
    let most = self.rows.map { $0.median("operationsPerSecond") }.max() ?? 0
    // Steps of 1, 2 or 5 times a power of ten, at most six of them.
    var (step, factors) = (1.0, [2.0, 2.5, 2.0])
    while step * 6 < most {
      step *= factors[0]
      factors.append(factors.removeFirst())
    }
    let labels = (0...Int(max(1, (most / step).rounded(.up)))).map { "\(Int(Double($0) * step))" }
    let curves = self.systems.flatMap { system in
      let rows = self.rows.filter { $0.system == system }
      return [("p50", "p50Microseconds"), ("p99", "p99Microseconds")].map { title, name in
        Chart.Curve(
          name: "\(system.rawValue), \(title)", values: rows.map { $0.median(name) },
          places: rows.map { $0.median("operationsPerSecond") / step },
          notes: rows.map { "\($0.clients)" })
      }
    }
    return Chart(
      title: "Latency of a request, by throughput (at each point: clients)",
      axis: "requests a second", labels: labels, curves: curves, bottom: 100)
  }
}
