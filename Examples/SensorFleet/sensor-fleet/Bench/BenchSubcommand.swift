import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing
import SensorFleetModel

/// The subcommand that measures how many readings a second are stored.
struct BenchSubcommand {
  let options: BenchOptions

  /// Runs the benchmark, and reports the rate and the servers' writes and syncs.
  func measure(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let options = self.options
    if let count = options.readings { return try await self.compare(count, until: stop) }
    let timeline = Timeline { _ in }
    return try await FleetHarness(prefix: "sensor-fleet-bench-", isDataKept: false)
      .run(timeline, until: stop) { rig throws(Failure) in
        try await Self.measure(options, rig)
      }
  }

  private static func measure(
    _ options: BenchOptions, _ rig: LocalFleet
  ) async throws(Failure) -> Report {
    try await rig.form(
      servers: options.servers, shards: options.shards, replicas: options.replicas, inMotion: 4)
    let ledger = FleetLedger()
    let source = ReadingSource(seed: 1, devices: 100, batch: options.batch)
    let client = rig.client
    // The first requests may wait until the shards have owners.
    let warmUp = FleetLoad(
      source: source, client: client, ledger: ledger, clients: options.clients, pause: .zero)
    try await Self.run(warmUp, for: .seconds(1))
    let before = ledger.count
    let filesBefore = await Self.files(rig)
    let start = ContinuousClock.now
    try await Self.run(warmUp, for: .seconds(options.seconds))
    let seconds = start.duration(to: .now) / .seconds(1)
    let count = ledger.count - before
    let files = await Self.files(rig)
    let report = """
      \(options.servers) servers, \(options.replicas) replicas, \(options.shards) shards, \
      \(options.clients) clients, batches of \(options.batch)
        readings/s         \(Int(Double(count) / seconds))
        readings           \(count) in \(seconds.rounded(to: 1)) s
        batches            \(count / options.batch)
        records written    \(files.records - filesBefore.records), on all servers together
        syncs of files     \(files.syncs - filesBefore.syncs)

      """
    try await FleetVerification(rig: rig, ledger: ledger).run()
    try await rig.stopAll()
    return Report(output: report)
  }

  private static func run(_ load: FleetLoad, for time: Duration) async throws(Failure) {
    let stop = Promise<Void>()
    let timer = Task {
      try? await ContinuousClock().sleep(for: time)
      stop.fulfill(())
    }
    defer { timer.cancel() }
    if let error = await load.run(until: stop) {
      throw Failure(.failed, "readings could not be stored: \(error)")
    }
  }

  private static func files(_ rig: LocalFleet) async -> (records: Int, syncs: Int) {
    var records = 0
    var syncs = 0
    for server in rig.running {
      guard let status = await rig.status(of: server) else { continue }
      records += (try? status["records_written"].int()) ?? 0
      syncs += (try? status["file_syncs"].int()) ?? 0
    }
    return (records, syncs)
  }
}

/// With a number of readings, the subcommand measures whole systems, one after the other.
extension BenchSubcommand {
  /// Checks first what would only show after the fleet was measured.
  private func compare(
    _ count: Int, until stop: Promise<ExitCode>
  ) async throws(Failure) -> Report {
    if let program = self.options.influxd, access(program, X_OK) != 0 {
      throw Failure(.unusable, "\(program) cannot be run: \(systemMessage(errno))")
    }
    let options = self.options
    // Standard output is for the table alone.
    let timeline = Timeline { Output.writeError($0) }
    return try await FleetHarness(prefix: "sensor-fleet-bench-", isDataKept: false)
      .run(timeline, until: stop) { rig throws(Failure) in
        let load = LineLoad(
          readings: NumberedReadings(count: count), batch: options.batch, clients: options.clients,
          http: rig.http, timeline: timeline)
        var columns = [try await Self.measureFleet(options, load, rig)]
        if let program = options.influxd {
          let column = await Self.measureInfluxDB(program, load, rig)
          // The readings may have taken hours.
          if case .failure = column { timeline.report("so far:\n\(StoreFigures.table(columns))") }
          columns.append(try column.get())
        }
        return Report(output: Self.heading(options, count) + StoreFigures.table(columns))
      }
  }

  /// What the figures depend on.
  private static func heading(_ options: BenchOptions, _ count: Int) -> String {
    """
    \(count) readings of \(NumberedReadings.devices) devices, \(options.clients) clients, \
    batches of \(options.batch); sensor-fleet: \(options.servers) servers, \
    \(options.replicas) replicas, \(options.shards) shards

    """
  }

  /// Leaves no process and no data: the next system gets the whole machine.
  private static func measureFleet(
    _ options: BenchOptions, _ load: LineLoad, _ rig: LocalFleet
  ) async throws(Failure) -> StoreFigures {
    let fleet = MeasuredFleet(rig: rig, options: options)
    let figures = try await StoreMeasurement(store: fleet, load: load).run()
    try await fleet.stop()
    for directory in fleet.directories { TemporaryDirectory(existing: directory).remove() }
    return figures
  }

  /// Ends the server in any case, also when it is interrupted.
  private static func measureInfluxDB(
    _ program: String, _ load: LineLoad, _ rig: LocalFleet
  ) async -> Result<StoreFigures, Failure> {
    await outcome {
      let store = try MeasuredInfluxDB(program: program, directory: rig.directory, http: rig.http)
      let result = await outcome { try await StoreMeasurement(store: store, load: load).run() }
      await store.server.kill()
      return try result.get()
    }
  }
}
