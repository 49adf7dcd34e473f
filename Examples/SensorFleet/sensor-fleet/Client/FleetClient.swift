import Raft
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// A client of the fleet; it sends requests to any server, and tries another one if that fails.
final class FleetClient: Sendable {
  /// How long one server may take to respond.
  private static let attemptTimeout: Duration = .seconds(12)
  private static let ingestTarget = "/ingest?time-unit=ms"

  let http: HTTPClient
  private let timeout: Duration
  /// The known servers.
  let route: Route

  init(_ addresses: [SocketAddress], http: HTTPClient, timeout: Duration) {
    self.http = http
    self.timeout = timeout
    self.route = Route(addresses)
  }

  /// Stores readings, and repeats those that no server has confirmed.
  func store(_ readings: [Reading]) async throws(ClientError) -> StoredReadings {
    var rest = readings
    var expired = 0
    var acceptances: Set<StoredReadings.Acceptance> = []
    let deadline = SteadyClock.now + self.timeout
    while !rest.isEmpty, SteadyClock.now < deadline, !Task.isCancelled {
      let response = try await self.ask(
        .post, Self.ingestTarget, Array(Self.lines(rest).utf8), until: deadline)
      let outcome: Outcome
      do throws(JSONError) {
        outcome = try Self.outcome(JSONDocument(response.body).root)
      } catch {
        throw .rejected("the response cannot be parsed: \(error): \(response.text)")
      }
      // All other causes are checked before readings are sent.
      let tooOld = TimestampReader.Fault.expired.problem
      if let problem = outcome.rejected.first(where: { !$0.hasSuffix(tooOld) }) {
        throw .rejected(problem)
      }
      expired += outcome.rejectedCount ?? outcome.rejected.count
      acceptances.formUnion(outcome.acceptances)
      rest = outcome.missing.filter { rest.indices.contains($0) }.map { rest[$0] }
    }
    return StoredReadings(missing: rest, expired: expired, acceptances: acceptances)
  }

  /// A server's response about rows.
  private struct Outcome {
    var missing: [Int] = []
    var rejected: [String] = []
    var rejectedCount: Int?
    var acceptances: Set<StoredReadings.Acceptance> = []
  }

  private static func outcome(_ root: JSONNode) throws(JSONError) -> Outcome {
    var outcome = Outcome(rejectedCount: try root.optional("rejected_count")?.int())
    for row in try root["unacknowledged"].elements() {
      outcome.missing.append(try row.int() - 1)
    }
    for row in try root["rejected"].elements() {
      outcome.rejected.append("\(try row["field"].string()): \(try row["problem"].string())")
    }
    for part in try root["accepted_by"].elements() {
      outcome.acceptances.insert(
        .init(
          shard: try ShardID(json: part["shard"]), epoch: try Epoch(json: part["epoch"]),
          server: try ServerID(json: part["server"])))
    }
    return outcome
  }

  /// Readings as lines, one for each.
  static func lines(_ readings: [Reading]) -> String {
    var text = ""
    for reading in readings {
      let values = reading.values.map { "\(LineProtocol.escaped($0.name))=\($0.value)" }
      text +=
        "\(LineProtocol.escaped(reading.device)) \(values.joined(separator: ",")) "
        + "\(reading.time)\n"
    }
    return text
  }

  /// Sends a request to one server after the other, until one can handle it.
  func ask(
    _ method: HTTPMethod, _ target: String, _ body: [UInt8] = [], until end: Duration? = nil
  ) async throws(ClientError) -> HTTPResponse {
    let deadline = end ?? SteadyClock.now + self.timeout
    var last = "no server was asked"
    var backoff = Backoff(upTo: .milliseconds(150))
    while !Task.isCancelled {
      let address = self.route.current
      let request = HTTPRequest(method, target, body: body, repetition: .harmful)
      do {
        let response = try await self.http.send(
          request, to: address, within: Self.attemptTimeout)
        if response.status == .ok { return response }
        last = "\(address): \(response.text)"
        // The response has the outcome of each reading.
        if [.serviceUnavailable, .badRequest].contains(response.status),
          target == Self.ingestTarget, response.body.first == UInt8(ascii: "{")
        {
          return response
        }
        if response.status.code < 500 {
          throw response.status == .notFound
            ? ClientError.notFound(response.text) : ClientError.rejected(response.text)
        }
      } catch let error as ClientError {
        throw error
      } catch {
        last = "\(error)"
      }
      self.route.leave(address)
      guard SteadyClock.now < deadline else { throw .outOfTime(last: last) }
      try? await ContinuousClock().sleep(for: backoff.nextWithJitter())
    }
    throw .outOfTime(last: "interrupted")
  }

  /// The configuration that this server knows.
  func configuration(of address: SocketAddress) async -> FleetConfiguration? {
    guard
      let response = try? await self.http.send(
        HTTPRequest(.get, "/configuration"), to: address, within: .seconds(3)),
      response.status == .ok, let document = try? JSONDocument(response.body)
    else { return nil }
    return try? FleetConfiguration(json: document.root)
  }
}
