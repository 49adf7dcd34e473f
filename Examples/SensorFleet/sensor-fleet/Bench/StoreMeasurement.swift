import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform

/// Measures one system: it stores all readings, restarts, and runs queries.
struct StoreMeasurement: Sendable {
  /// When the disk is measured, after the last reading: a server may still be merging.
  private static let settling: Duration = .seconds(5)
  private static let startTimeout: Duration = .seconds(600)
  private static let queryTimeout: Duration = .seconds(120)
  private static let hour: Int64 = 3_600_000

  let store: any MeasuredStore
  let load: LineLoad

  /// Leaves the servers running; if it fails, it reports what it has measured, maybe for hours.
  func run() async throws(Failure) -> StoreFigures {
    var figures = StoreFigures(name: self.store.name, readings: self.load.readings.count)
    figures.copies = self.store.copies
    do throws(Failure) {
      try await self.measure(&figures)
    } catch {
      if figures.storing > .zero {
        self.load.timeline.report("so far:\n\(StoreFigures.table([figures]))")
      }
      throw error
    }
    return figures
  }

  /// Takes the figures in their order: those that are missing at a failure stay zero.
  private func measure(_ figures: inout StoreFigures) async throws(Failure) {
    try await self.store.start()
    try await self.load.prepare(self.store)
    try await self.fill(&figures)
    try await self.startAgain(&figures)
    figures.hour = try await self.median(of: 21, self.hourRequest)
    figures.everything = try await self.median(of: 7) { self.request(.hourlyMeans, $0) }
    figures.counted = try await self.countAll()
    let memory = self.store.processes.map(ProcessUse.peakMemory)
    figures.memory = zip(figures.memory, memory).map { max($0, $1) }
    guard figures.counted == figures.readings else {
      throw Failure(
        .failed, "\(self.store.name) has \(figures.counted) of \(figures.readings) readings")
    }
  }

  /// Stores everything; the servers may then merge, which counts as their work.
  private func fill(_ figures: inout StoreFigures) async throws(Failure) {
    let servers = self.serverTime
    let clients = ProcessUse.processorTime(of: getpid())
    let start = ContinuousClock.now
    try await self.load.run(on: self.store)
    figures.storing = start.duration(to: .now)
    self.load.timeline.report("\(self.store.name) has stored all readings")
    figures.processorTime.clients = ProcessUse.processorTime(of: getpid()) - clients
    try? await ContinuousClock().sleep(for: Self.settling)
    figures.processorTime.servers = self.serverTime - servers
    figures.diskBytes = self.store.directories.reduce(0) { $0 + ProcessUse.diskBytes(of: $1) }
    figures.memory = self.store.processes.map(ProcessUse.peakMemory)
  }

  private var serverTime: Duration {
    self.store.processes.reduce(.zero) { $0 + ProcessUse.processorTime(of: $1) }
  }

  /// Treats a response without readings as missing: a server may still be opening its files.
  private func startAgain(_ figures: inout StoreFigures) async throws(Failure) {
    try await self.store.stop()
    let start = ContinuousClock.now
    try await self.store.restart()
    let request = self.hourRequest(0)
    while (try? self.rows(of: await self.response(to: request, 0), request))?.isEmpty != false {
      if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
      guard start.duration(to: .now) < Self.startTimeout else {
        throw Failure(.failed, "\(self.store.name) serves no query after its restart")
      }
      try? await ContinuousClock().sleep(for: .milliseconds(10))
    }
    figures.restart = start.duration(to: .now)
  }

  // MARK: Queries

  /// A query about the whole time, for one device after the other.
  private func request(_ kind: MeasuredQuery.Kind, _ turn: Int) -> MeasuredQuery {
    MeasuredQuery(
      kind: kind, device: turn * 37 % NumberedReadings.devices,
      times: NumberedReadings.start..<self.load.readings.end)
  }

  /// A query about a full hour, if there is one; a different hour and device each time.
  private func hourRequest(_ turn: Int) -> MeasuredQuery {
    var request = self.request(.readings, turn)
    let hours = max(1, (self.load.readings.end - NumberedReadings.start) / Self.hour)
    let start = NumberedReadings.start + Int64(turn) * 101 % hours * Self.hour
    request.times = start..<start + Self.hour
    return request
  }

  /// The median time of several queries.
  private func median(
    of count: Int, _ request: (Int) -> MeasuredQuery
  ) async throws(Failure) -> Duration {
    var times: [Duration] = []
    for turn in 0..<count {
      let request = request(turn)
      let start = ContinuousClock.now
      let response = await self.response(to: request, turn)
      times.append(start.duration(to: .now))
      let rows = try self.rows(of: response, request)
      let wanted = self.load.readings.rows(for: request)
      guard rows.count == wanted else {
        throw Failure(
          .failed, "\(self.store.name) responds with \(rows.count) of \(wanted) rows: \(request)")
      }
    }
    return times.sorted()[count / 2]
  }

  /// Asks each device how many readings it has.
  private func countAll() async throws(Failure) -> Int {
    var sum = 0
    for device in 0..<NumberedReadings.devices {
      let request = MeasuredQuery(
        kind: .count, device: device, times: NumberedReadings.start..<self.load.readings.end)
      sum += Int(try self.rows(of: await self.response(to: request, device), request).first ?? 0)
    }
    return sum
  }

  /// A server's response; `nil` if there is none.
  private func response(to request: MeasuredQuery, _ turn: Int) async -> [UInt8]? {
    let addresses = self.store.addresses
    let response = try? await self.load.http.send(
      self.store.request(for: request), to: addresses[turn % addresses.count],
      within: Self.queryTimeout)
    return response?.status == .ok ? response?.body : nil
  }

  /// The numbers in the rows of a response.
  private func rows(
    of response: [UInt8]?, _ request: MeasuredQuery
  ) throws(Failure) -> [Double] {
    guard let response else {
      throw Failure(.failed, "\(self.store.name) did not respond: \(request)")
    }
    do throws(JSONError) {
      var numbers: [Double] = []
      for row in try self.store.rows(of: JSONDocument(response).root) {
        numbers.append(try row[1].double())
      }
      return numbers
    } catch {
      throw Failure(.failed, "\(self.store.name) responded to \(request) with \(error)")
    }
  }
}
