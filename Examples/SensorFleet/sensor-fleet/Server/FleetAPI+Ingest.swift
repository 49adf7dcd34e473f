import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import SensorFleetModel

/// Handles readings of clients, which can be sent to any server.
extension FleetAPI {
  /// For how long rows are sent to their owner again, while owners change.
  private static let timeout: Duration = .seconds(10)
  private static let shardTimeout: Duration = .seconds(4)
  private static let pause: Duration = .milliseconds(40)
  /// The status for a disk without room, as WebDAV has it.
  private static let full = HTTPStatus(507)

  /// The longest body, also after decompression: it must fit into one message to another replica.
  static let batchBytesMax = 4 << 20
  static let tooLong = HTTPResponse.text(
    "the body has more than \(Self.batchBytesMax >> 20) MiB: send smaller batches\n",
    .contentTooLarge)

  /// Stores all valid rows, and reports every other one.
  ///
  /// The status is 200 only if no row is missing: else it is 400 for rows that must be corrected, and
  /// 503 for rows that are to be sent again.
  func ingest(_ request: HTTPRequest) async -> HTTPResponse {
    let coding = request.headers["Content-Encoding"]?.lowercased() ?? "identity"
    guard coding == "identity" || coding == "gzip" && InfluxRoute(request) != nil else {
      return .text(
        "the body is compressed (\(coding)): send it as it is\n", .unsupportedMediaType)
    }
    let count = self.fleet.host.configuration.shards.count
    let compared = self.fleet.hasComparedClocks
    if count > 0, compared.current == nil, await compared.value(within: Self.timeout) == nil {
      return .text(
        "this server has not reached a majority whose clocks agree\n", .serviceUnavailable)
    }
    guard count > 0 else { return Self.notFounded }
    guard coding == "gzip", !request.body.isEmpty else { return await self.ingest(request, count) }
    // The stated length is that of the last member, and may be wrong.
    let stated = min(Gzip.statedLength(of: request.body), Self.batchBytesMax)
    let response = await self.ingest(request, count, decompressed: stated)
    guard response.status == .contentTooLarge, stated < Self.batchBytesMax else { return response }
    return await self.ingest(request, count, decompressed: Self.batchBytesMax)
  }

  /// - Parameter decompressed: How long the content of a body in gzip may be.
  private func ingest(
    _ request: HTTPRequest, _ shardCount: Int, decompressed: Int? = nil
  ) async -> HTTPResponse {
    let now = WallClock.now - self.fleet.host.clockSkew
    let expiry = self.fleet.host.expiry
    let size = max(request.body.count, decompressed ?? 0)
    let lane = size > Workload.shortBytes ? self.workload.long : self.workload.short
    return await lane.bytes.use(size, within: .zero) {
      let rows = await lane.parser.result {
        Result {
          var plain = request
          if let decompressed {
            plain.body = try Gzip.decompress(request.body, limit: decompressed)
          }
          return try Self.rows(of: plain, shardCount: shardCount, now: now, expiry: expiry)
        }
      }
      switch rows {
      case nil: return Self.busy
      case .failure(let fault as Gzip.Fault):
        return fault == .tooLong ? Self.tooLong : .text("the body is not valid gzip\n", .badRequest)
      case .failure(let error): return .text("the body holds no readings: \(error)\n", .badRequest)
      case .success(let rows):
        if !rows.parts.isEmpty, let database = InfluxRoute.database(of: request),
          let rejection = await self.rejection(ofDatabase: database)
        {
          return rejection
        }
        return Self.report(rows, await self.store(rows), isInflux: InfluxRoute(request) != nil)
      }
    } ?? Self.busy
  }

  /// What became of the rows of a part.
  private typealias Outcome = (
    rows: [Int], result: Result<StoredReadings.Acceptance, StorageProblem>
  )

  /// Stores the parts of each shard in their order, since later readings correct earlier ones.
  private func store(_ rows: ReadingBatch) async -> [Outcome] {
    await withTaskGroup(of: [Outcome].self) { group in
      for (shard, parts) in rows.parts {
        group.addTask {
          var outcomes: [Outcome] = []
          for (block, rows) in parts {
            if let last = outcomes.last?.result, case .failure = last {
              outcomes.append((rows, last))
            } else {
              outcomes.append((rows, await self.store(block, count: rows.count, in: shard)))
            }
          }
          return outcomes
        }
      }
      return await group.reduce(into: []) { $0 += $1 }
    }
  }

  /// Parses and encodes a body: JSON if it begins as such, or else lines.
  static func rows(
    of request: HTTPRequest, shardCount: Int, now: Int64, expiry: Int64
  ) throws -> ReadingBatch {
    let isInflux = InfluxRoute(request) != nil
    var options = try ReadingOptions { isInflux ? nil : request.option($0) }
    options.times = try isInflux ? InfluxRoute.times(of: request) : TimestampReader(request)
    if !isInflux, let word = request.queryValue("precision") {
      // The name and the words of InfluxDB.
      let unit = ["n": "ns", "u": "us"][word] ?? word
      options.times.unit = try ReadingOptions.choice("precision") { _ in unit }
    }
    options.times.expiry = expiry
    let start = request.body.first { !" \r\n\t".utf8.contains($0) }
    var rows = ReadingBatch(shardCount: shardCount)
    if !isInflux,
      request.headers.hasContentType("application/json") || start.map("[{".utf8.contains) == true
    {
      var collisions: Collisions = Collisions()
      _ = try JSONReadings.parse(request.body, now: now, options) { parsed in
        collisions.reject(in: &parsed)
        rows.take(parsed)
        parsed = ParsedRows()
        if rows.isFull { rows.encode() }
      }
    } else {
      guard String(validating: request.body, as: UTF8.self) != nil else {
        throw FieldError("text", "it is not UTF-8")
      }
      rows = FastLineParser.parse(
        request.body, now: now, options.times, shardCount: shardCount, isInflux: isInflux)
    }
    rows.encode()
    guard isInflux || !rows.parts.isEmpty || rows.rejectedCount > 0 else {
      throw FieldError("rows", "there is none")
    }
    return rows
  }

  private static func report(_ rows: ReadingBatch, _ outcomes: [Outcome], isInflux: Bool)
    -> HTTPResponse
  {
    let missing = outcomes.filter { (try? $0.result.get()) == nil }.flatMap(\.rows).sorted()
    let problems = outcomes.compactMap { outcome in
      if case .failure(let problem) = outcome.result { problem.text } else { nil }
    }
    if isInflux { return InfluxRoute.response(to: rows, problem: problems.first) }
    var response = Self.response { writer in
      writer.object { writer in
        writer.member("acknowledged", outcomes.reduce(0) { $0 + $1.rows.count } - missing.count)
        Self.write("rejected", rows.rejected, of: rows.rejectedCount, to: &writer)
        if !rows.leftOut.isEmpty {
          Self.write("left_out", rows.leftOut, of: rows.leftOutCount, to: &writer)
        }
        writer.member("unacknowledged", missing)
        if !problems.isEmpty { writer.member("problems", Set(problems).sorted()) }
        writer.member("accepted_by") { writer in
          writer.array(Set(outcomes.compactMap { try? $0.result.get() })) { writer, acceptance in
            writer.object { writer in
              writer.member("shard", acceptance.shard)
              writer.member("epoch", acceptance.epoch)
              writer.member("server", acceptance.server)
            }
          }
        }
      }
    }
    if !rows.rejected.isEmpty { response.status = .badRequest }
    if !missing.isEmpty { response.status = .serviceUnavailable }
    return response
  }

  private static func write(
    _ name: String, _ errors: [RowError], of count: Int, to writer: inout JSONWriter
  ) {
    if count > errors.count { writer.member("\(name)_count", count) }
    writer.name(name)
    writer.array(errors) { writer, error in
      writer.object { writer in
        writer.member("row", error.row)
        writer.member("field", error.field)
        writer.member("problem", error.problem)
      }
    }
  }

  /// Why no server confirmed that readings are stored.
  private struct StorageProblem: Error {
    let text: String
  }

  /// Sends readings to the owner of their shard, until it confirms that they are stored.
  ///
  /// They may be sent more than once: what an earlier attempt stored has no further effect.
  private func store(
    _ block: SampleBlock, count: Int, in shard: ShardID
  ) async -> Result<StoredReadings.Acceptance, StorageProblem> {
    let deadline = SteadyClock.now + Self.timeout
    var problem = "shard \(shard) has no owner now"
    let request = UInt64.random(in: 0...UInt64.max)
    var number = 1
    repeat {
      let assignment = self.fleet.host.configuration.shard(shard)
      if let assignment, let owner = assignment.primary {
        let attempt = IngestAttempt(tenure: assignment.tenure, request: request, number: number)
        switch await self.send(block, count: count, in: shard, to: owner, attempt) {
        case .acknowledged(let epoch):
          return .success(.init(shard: shard, epoch: epoch, server: owner))
        case .full: problem = "the disk of server \(owner) has no room"
        case .notOwner: problem = "shard \(shard) has no owner now"
        case .unknown:
          problem = "server \(owner) did not confirm in time"
          number += 1
        }
      }
      try? await ContinuousClock().sleep(for: Self.pause)
    } while SteadyClock.now < deadline && !Task.isCancelled
    return .failure(StorageProblem(text: problem))
  }

  private func send(
    _ block: SampleBlock, count: Int, in shard: ShardID, to owner: ServerID,
    _ attempt: IngestAttempt
  ) async -> IngestOutcome {
    if owner == self.fleet.id {
      if self.isBacklogged { return .unknown }
      return await self.fleet.host.ingest(block.bytes, count: count, into: shard, attempt)
    }
    guard let address = self.fleet.address(of: owner),
      let isFormer = await self.fleet.isFormer(owner),
      let body = isFormer ? try? block.formerBytes() : block.bytes
    else { return .notOwner }
    let request = HTTPRequest(
      .post, "/shard/ingest?shard=\(shard)&readings=\(count)&attempt=\(attempt)", body: body,
      repetition: .harmful)
    guard
      let response = try? await self.fleet.http.send(
        request, to: address, within: Self.shardTimeout)
    else { return .unknown }
    switch response.status {
    case .ok: return .acknowledged(Epoch(UInt64(response.text) ?? 0))
    case .misdirectedRequest: return .notOwner
    case Self.full: return .full
    default: return .unknown
    }
  }

  private var isBacklogged: Bool { self.fleet.host.store.tally.withLock { $0.isBacklogged } }

  /// Stores readings that another server forwarded, if this server owns their shard.
  func ingestHere(_ request: HTTPRequest) async -> HTTPResponse {
    if self.isBacklogged { return Self.busy }
    guard let index = request.queryValue("shard").flatMap({ Int($0) }),
      let shard = self.fleet.host.configuration.shard(ShardID(max(0, index)))?.shard, index >= 0
    else { return .text("shard: there is no such shard\n", .badRequest) }
    guard
      let payload = try? SampleBlock.isBlock(request.body)
        ? SampleBlock(request.body).bytes : SampleBlock.of(former: request.body),
      SampleBlock.extent(of: payload)?.count ?? 0 > 0
    else {
      return .text("the body holds no readings\n", .badRequest)
    }
    var attempt: IngestAttempt?
    if let text = request.queryValue("attempt") {
      attempt = IngestAttempt(text)
      if attempt == nil { return .text("attempt: it is not understood\n", .badRequest) }
    }
    let count =
      request.queryValue("readings").flatMap { Int($0) } ?? ReadingsCodec.count(request.body)
    switch await self.fleet.host.ingest(payload, count: count, into: shard, attempt) {
    case .acknowledged(let epoch): return .text("\(epoch)")
    case .notOwner: return .text("this server does not own the shard\n", .misdirectedRequest)
    case .full: return .text("the disk has no room\n", Self.full)
    case .unknown: return .text("it is not known if they are stored\n", .serviceUnavailable)
    }
  }
}
