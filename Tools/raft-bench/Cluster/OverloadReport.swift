import RaftCommandLine
import RaftJSON
import RaftServing
import RaftSockets

/// How a cluster behaves while ten times as many clients write as it needs to do its best.
struct OverloadReport: Sendable {
  /// What was measured of some clients.
  struct Row: Sendable {
    let name: String
    let clients: Int
    let outcome: ClientLoad.Outcome
  }

  /// The least share of the best throughput under overload, and afterwards.
  static let leastShare = 0.8

  /// As many clients as the cluster needs to do its best.
  let best: Row
  let overload: Row
  /// One client that only reads, at the same time.
  let reader: Row
  /// One that writes, at the same time.
  let writer: Row
  /// The clients of the beginning, two seconds after the overload.
  let afterwards: Row
  /// Whether the same server led all the time.
  let hasSameLeader: Bool
  /// The most memory that a server had, in bytes.
  let peakMemory: Int

  private var rows: [Row] {
    [self.best, self.overload, self.reader, self.writer, self.afterwards]
  }

  /// What was not as it should be.
  var complaints: [String] {
    var complaints: [String] = []
    let best = self.best.outcome.operationsPerSecond
    let afterwards = self.afterwards.outcome.operationsPerSecond
    // What else the machine does changes with time: the middle is compared with both ends.
    if self.overload.outcome.operationsPerSecond < (best + afterwards) / 2 * Self.leastShare {
      complaints.append("\(self.overload.name): fewer than 80 % of the best writes a second")
    }
    if afterwards < best * Self.leastShare {
      complaints.append("\(self.afterwards.name): fewer than 80 % of the best writes a second")
    }
    for row in self.rows where row.outcome.errors > 0 {
      complaints.append("\(row.name): requests failed without a proper rejection")
    }
    for row in [self.best, self.reader, self.afterwards] where row.outcome.rejections > 0 {
      complaints.append("\(row.name): requests were rejected")
    }
    for row in [self.reader, self.writer] where row.outcome.operations == 0 {
      complaints.append("\(row.name): no request succeeded")
    }
    if !self.hasSameLeader { complaints.append("another server leads") }
    return complaints
  }

  /// The report, with a status that says whether all was as it should be.
  func report(as format: OutputFormat) -> Report {
    let complaints = self.complaints
    return Report(
      output: format == .json ? self.json : self.text,
      note: complaints.isEmpty ? nil : complaints.joined(separator: "; "),
      code: complaints.isEmpty ? .done : .failed)
  }

  private static let columns = [
    "operationsPerSecond", "refusalsPerSecond", "errors", "p50Microseconds", "p99Microseconds",
    "clientCPUShare",
  ]

  private static func figures(of outcome: ClientLoad.Outcome) -> [Double] {
    let seconds = Double(outcome.nanoseconds) / 1e9
    return [
      outcome.operationsPerSecond, Double(outcome.rejections) / seconds, Double(outcome.errors),
      Double(outcome.latencies.latency(0.5)) / 1e3, Double(outcome.latencies.latency(0.99)) / 1e3,
      Double(outcome.processorTime) / Double(outcome.nanoseconds),
    ]
  }

  private var json: String {
    JSONWriter.line { writer in
      writer.member("isGood", self.complaints.isEmpty)
      writer.member("peakMemoryBytes", self.peakMemory)
      writer.member("rows") { writer in
        writer.array(self.rows) { writer, row in
          writer.object { writer in
            writer.member("name", row.name)
            writer.member("clients", row.clients)
            for (name, value) in zip(Self.columns, Self.figures(of: row.outcome)) {
              writer.member(name) { $0.write(Figure(value)) }
            }
          }
        }
      }
    }
  }

  private var text: String {
    let head = [
      "", "clients", "a second", "rejected", "errors", "p50 us", "p99 us", "clients' CPU %",
    ]
    let rows = self.rows.map { row in
      var figures = Self.figures(of: row.outcome)
      figures[figures.count - 1] *= 100
      return [row.name, "\(row.clients)"] + figures.map { "\(Int($0.rounded()))" }
    }
    return TextTable.aligned([head] + rows, left: 1)
      + "the most memory that a server had: \(self.peakMemory >> 20) MiB\n"
  }
}

extension ClusterBench {
  /// How many times as many clients as the cluster needs to do its best are too many.
  private static let excess = 10
  /// After this time all is as before.
  private static let recovery = Duration.seconds(2)

  /// Lets too many clients write, each of which asks again at once when it is rejected.
  func overload(
    _ group: ServerGroup, for seconds: Int, on loop: EventLoop
  ) async throws(Failure) -> Report {
    let clients = self.options.clients[0]
    let leader = try await group.leader()
    func plan(_ clients: Int, reads: Int = 0) -> ClientLoad.Plan {
      ClientLoad.Plan(
        system: group.system, servers: [leader], security: group.security, clients: clients,
        sessions: [],
        valueBytes: self.options.valueBytes, keys: self.options.keys, reads: reads,
        isFilling: false, limit: .seconds(seconds))
    }
    @Sendable func run(_ plan: ClientLoad.Plan) async -> Result<ClientLoad.Outcome, Failure> {
      await outcome { try await ClientLoad.run(plan, on: loop) }
    }
    self.progress.show("\(clients) clients")
    let best = try await self.middle(group, clients, on: loop)
    self.progress.show("\(Self.excess * clients) clients for \(seconds) s")
    async let crowd = run(plan(Self.excess * clients))
    async let reader = run(plan(1, reads: 100))
    async let writer = run(plan(1))
    let outcomes = await [crowd, reader, writer]
    try? await ContinuousClock().sleep(for: Self.recovery)
    self.progress.show("\(clients) clients again")
    let afterwards = try await self.middle(group, clients, on: loop)
    let isSame = try await group.leader() == leader
    self.progress.clear()
    return OverloadReport(
      best: .init(name: "at its best", clients: clients, outcome: best),
      overload: .init(
        name: "too many", clients: Self.excess * clients, outcome: try outcomes[0].get()),
      reader: .init(name: "a reader beside them", clients: 1, outcome: try outcomes[1].get()),
      writer: .init(name: "a writer beside them", clients: 1, outcome: try outcomes[2].get()),
      afterwards: .init(name: "2 s later", clients: clients, outcome: afterwards),
      hasSameLeader: isSame, peakMemory: group.peakMemory
    ).report(as: self.options.format)
  }

  /// The round with the middle throughput.
  private func middle(
    _ group: ServerGroup, _ clients: Int, on loop: EventLoop
  ) async throws(Failure) -> ClientLoad.Outcome {
    var rounds: [ClientLoad.Outcome] = []
    for _ in 0..<self.options.rounds {
      rounds.append(try await self.load(group, clients, isFilling: false, on: loop))
    }
    return rounds.sorted { $0.operationsPerSecond < $1.operationsPerSecond }[rounds.count / 2]
  }
}
