import RaftConcurrency
import RaftHTTP
import SensorFleetModel

/// Handles queries of clients, which can be sent to any server.
extension FleetAPI {
  static let queryTimeout: Duration = .seconds(8)
  static let queryPause: Duration = .milliseconds(40)

  /// Forwards a query to the owner; a query that was already forwarded is not forwarded again.
  ///
  /// - Parameter isLastTry: Whether an unknown device is not looked for in another encoding.
  func query(_ request: HTTPRequest, isLastTry: Bool = false) async -> HTTPResponse {
    let query: SeriesQuery
    do throws(FieldError) {
      query = try SeriesQuery(request)
    } catch {
      return .text("\(error)\n", .badRequest)
    }
    guard let shard = self.fleet.host.configuration.shard(of: query.device)?.shard else {
      return Self.notFounded
    }
    let isPassedOn = request.queryValue("routed") != nil
    let deadline = SteadyClock.now + Self.queryTimeout
    repeat {
      if let response = await self.attempt(query, in: shard, request, isPassedOn) {
        guard response.status == .notFound, !isPassedOn, !isLastTry,
          let name = await self.otherEncoding(of: query.device)
        else { return response }
        return await self.query(Self.request(request, for: name), isLastTry: true)
      }
      if isPassedOn { break }
      try? await ContinuousClock().sleep(for: Self.queryPause)
    } while SteadyClock.now < deadline && !Task.isCancelled
    return .text(
      "shard \(shard) has no owner now: its replicas are unavailable, or its primary changes\n",
      isPassedOn ? .misdirectedRequest : .serviceUnavailable)
  }

  /// The device whose name differs only in the encoding of its accents: a keyboard writes one
  /// character where some programs write a letter and a mark.
  private func otherEncoding(of device: String) async -> String? {
    guard !device.isPlain else { return nil }
    var first = DeviceList()
    first.prefix = String(device.prefix(while: \.isASCII))
    first.limit = DeviceList.limitMax
    var list: DeviceList? = first
    while let part = list,
      let page = try? DevicePage(await self.devices(HTTPRequest(.get, part.target)).body)
    {
      if let found = page.devices.first(where: { $0.device == device }) { return found.device }
      list = part.following(page)
    }
    return nil
  }

  /// The same query for another device: of two parameters with one name, the first counts.
  private static func request(_ request: HTTPRequest, for device: String) -> HTTPRequest {
    HTTPRequest(.get, "/query?device=\(device.percentEncoded)&\(request.query ?? "")")
  }

  private func attempt(
    _ query: SeriesQuery, in shard: ShardID, _ request: HTTPRequest, _ isPassedOn: Bool
  ) async -> HTTPResponse? {
    guard let owner = self.fleet.host.configuration.shard(shard)?.primary else { return nil }
    guard owner == self.fleet.id || isPassedOn else {
      guard let address = self.fleet.address(of: owner),
        let response = try? await self.fleet.http.send(
          HTTPRequest(.get, request.target + "&routed=1"), to: address, within: .seconds(5)),
        response.status != .misdirectedRequest
      else { return nil }
      return response
    }
    let bytesMax = HTTPLimits.replication.bodyBytes
    switch await self.fleet.host.respond(query, in: shard, bytesMax: bytesMax) {
    case .response(let bytes):
      return HTTPResponse(headers: ["Content-Type": "application/json"], body: bytes)
    case .unknownDevice:
      return .text("device: there is no reading of '\(query.device)'\n", .notFound)
    case .tooLong:
      return .text(
        "the response has more than \(bytesMax >> 20) MiB: ask for a shorter time, an aggregate, "
          + "or pieces (limit), or use 'sensor-fleet export'\n", .badRequest)
    case .notOwner:
      return nil
    case .failed(let error):
      return .text("\(error)\n", .internalServerError)
    }
  }
}
