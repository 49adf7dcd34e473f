import RaftHTTP
import RaftJSON
import SensorFleetModel

/// Handles readings of clients, which can be sent to any server.
extension FleetAPI {
  /// For how long rows are sent to their owner again, while owners change.
  private static let patience: Duration = .seconds(10)
  /// The largest request: a batch must fit into one message to another replica.
  private static let bytesMax = 4 << 20
  private static let shardTimeout: Duration = .seconds(4)
  private static let pause: Duration = .milliseconds(40)
  /// The status for a disk without room, as WebDAV has it.
  private static let full = HTTPStatus(507)

  /// Stores all valid rows, and reports every other one.
  ///
  /// The status is 200 only if no row is missing: else it is 400 for rows that must be corrected, and
  /// 503 for rows that are to be sent again.
  func ingest(_ request: HTTPRequest) async -> HTTPResponse {
    guard request.body.count <= Self.bytesMax else {
      return .text(
        "the body has more than \(Self.bytesMax) bytes: send less at once\n", .contentTooLarge)
    }
    if let coding = request.headers["Content-Encoding"], coding.lowercased() != "identity" {
      return .text(
        "the body is compressed (\(coding)): send it as it is\n", .unsupportedMediaType)
    }
    let rows: ReadingBatch
    do {
      rows = try self.rows(of: request)
    } catch {
      return .text("the body holds no readings: \(error)\n", .badRequest)
    }
    let count = self.fleet.host.configuration.shards.count
    guard count > 0 else {
      return .text("the fleet has no shards yet: 'sensor-fleet found'\n", .serviceUnavailable)
    }
    let shards = rows.table.series.indices.map { ShardID(of: rows.table.devices[$0], among: count) }
    var counts: [ShardID: Int] = [:]
    for row in rows.rows { counts[shards[row.device], default: 0] += 1 }
    let acceptances = await withTaskGroup(
      of: (ShardID, Result<StoredReadings.Acceptance, StorageProblem>).self
    ) { group in
      for (shard, count) in counts {
        let block = SampleBlock(rows.table, devices: shards.indices.filter { shards[$0] == shard })
        group.addTask { (shard, await self.store(block, count: count, in: shard)) }
      }
      return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    let missing = rows.rows.filter { row in
      if case .success? = acceptances[shards[row.device]] { false } else { true }
    }.map(\.row)
    return self.report(rows, missing, Array(acceptances.values))
  }

  /// Parses a body: JSON if it begins as such, or else lines.
  private func rows(of request: HTTPRequest) throws -> ReadingBatch {
    var options = try ReadingOptions { request.option($0) }
    options.moments = try MomentReader(request)
    if let word = request.queryValue("precision") {
      // The name and the words of InfluxDB.
      let unit = ["n": "ns", "u": "us"][word] ?? word
      options.moments.unit = try ReadingOptions.choice("precision") { _ in unit }
    }
    let now = WallClock.now
    options.moments.expiry = self.fleet.host.expiry(at: now)
    let start = request.body.first { !" \r\n\t".utf8.contains($0) }
    let rows: ReadingBatch
    if request.headers.hasContentType("application/json") || start.map("[{".utf8.contains) == true {
      rows = ReadingBatch(try JSONReadings.parse(request.body, now: now, options))
    } else {
      guard String(validating: request.body, as: UTF8.self) != nil else {
        throw FieldError("text", "it is not UTF-8")
      }
      rows = QuickLines.parse(request.body, now: now, options.moments)
    }
    guard !rows.isEmpty else {
      throw FieldError("rows", "there is none")
    }
    return rows
  }

  private func report(
    _ rows: ReadingBatch, _ missing: [Int],
    _ results: [Result<StoredReadings.Acceptance, StorageProblem>]
  ) -> HTTPResponse {
    let problems = results.compactMap { result in
      if case .failure(let problem) = result { problem.text } else { nil }
    }
    var response = Self.response { writer in
      writer.object { writer in
        writer.member("acknowledged", rows.rows.count - missing.count)
        writer.member("rejected") { Self.write(rows.rejected, to: &$0) }
        if !rows.leftOut.isEmpty {
          writer.member("left_out") {
            Self.write(rows.leftOut.map { RowError(row: $0.row, $0.error) }, to: &$0)
          }
        }
        writer.member("unacknowledged", missing)
        if !problems.isEmpty { writer.member("problems", Set(problems).sorted()) }
        writer.member("accepted_by") { writer in
          writer.array(results.compactMap { try? $0.get() }) { writer, acceptance in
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

  private static func write(_ errors: [RowError], to writer: inout JSONWriter) {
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
    let deadline = SteadyClock.now + Self.patience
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

  /// Stores readings that another server forwarded, if this server owns their shard.
  func ingestHere(_ request: HTTPRequest) async -> HTTPResponse {
    guard let place = request.queryValue("shard").flatMap({ Int($0) }),
      let shard = self.fleet.host.configuration.shard(ShardID(max(0, place)))?.shard, place >= 0
    else { return .text("shard: there is no such shard\n", .badRequest) }
    guard request.body.count <= 4 * Self.bytesMax,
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
