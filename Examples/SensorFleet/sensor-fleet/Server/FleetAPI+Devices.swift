import RaftConcurrency
import RaftHTTP
import RaftJSON
import SensorFleetModel

/// Lists the devices of the whole fleet; any server can be asked.
extension FleetAPI {
  /// How many shards one request to another server names, so that its first line is not too long.
  private static let shardsInRequest = 1000

  /// What a server says of some shards.
  private enum Listing: Sendable {
    case devices(DevicePage)
    /// The server is of a version that has no lists.
    case outdated(ServerID)
    case notOwner
  }

  /// Asks the owner of each shard, until all have responded; what another server asks for is not
  /// passed on again.
  func devices(_ request: HTTPRequest) async -> HTTPResponse {
    let list: DeviceList
    do throws(FieldError) {
      list = try DeviceList(request)
    } catch {
      return .text("\(error)\n", .badRequest)
    }
    let isRouted = request.queryValue("routed") != nil
    let budget = isRouted ? self.workload.listedForPeers : self.workload.listed
    return await budget.use(list.limit, within: Self.queryTimeout) {
      isRouted
        ? await self.devicesHere(list, request)
        : await self.devicesOfFleet(list, isPartial: request.queryValue("partial") != nil)
    } ?? Self.busy
  }

  /// - Parameter isPartial: Whether shards without a primary are left out and named.
  private func devicesOfFleet(_ list: DeviceList, isPartial: Bool) async -> HTTPResponse {
    let configuration = self.fleet.host.configuration
    // For one device, only its own shard needs an owner.
    let own = list.device.flatMap { configuration.shard(of: $0) }
    var waiting = Set((own.map { [$0] } ?? configuration.shards).map(\.shard))
    guard !waiting.isEmpty else { return Self.notFounded }
    var devices: [DeviceSummary] = []
    var hasMore = false
    let deadline = SteadyClock.now + Self.queryTimeout
    while true {
      for (shards, listing) in await self.ask(for: list, in: waiting) {
        switch listing {
        case .devices(let page):
          devices += page.devices
          hasMore = hasMore || page.next != nil
          waiting.subtract(shards)
        case .outdated(let server):
          return .text(
            "server \(server) is of a version that does not list devices: upgrade it first\n",
            .serviceUnavailable)
        case .notOwner: break
        }
      }
      let isLate = SteadyClock.now >= deadline || Task.isCancelled
      let present = self.fleet.host.configuration
      // Only the first page waits for lost shards to come back.
      let isDone = isPartial && (isLate || !list.after.isEmpty)
      if waiting.allSatisfy({ isDone && present.shard($0)?.primary == nil }) {
        var page = DevicePage(list, devices, hasMore: hasMore)
        page.unavailable = waiting.sorted()
        return Self.response(page)
      }
      if isLate { break }
      try? await ContinuousClock().sleep(for: Self.queryPause)
    }
    return .text(
      "\(FleetCondition.shards(waiting.sorted())): no owner responds now; replicas are "
        + "unavailable, or a primary changes\n", .serviceUnavailable)
  }

  /// Asks the owners of these shards at the same time, each for all of its shards.
  private func ask(
    for list: DeviceList, in shards: Set<ShardID>
  ) async -> [([ShardID], Listing)] {
    let configuration = self.fleet.host.configuration
    let groups = Dictionary(grouping: shards) { configuration.shard($0)?.primary }
    return await withTaskGroup(of: ([ShardID], Listing).self) { group in
      for (owner, shards) in groups {
        guard let owner else { continue }
        for start in stride(from: 0, to: shards.count, by: Self.shardsInRequest) {
          let part = Array(shards[start..<min(start + Self.shardsInRequest, shards.count)])
          group.addTask { (part, await self.listing(list, in: part, at: owner)) }
        }
      }
      return await group.reduce(into: []) { $0.append($1) }
    }
  }

  private func listing(
    _ list: DeviceList, in shards: [ShardID], at owner: ServerID
  ) async -> Listing {
    if owner == self.fleet.id {
      return await self.devices(for: list, in: shards).map { .devices($0) } ?? .notOwner
    }
    let numbers = shards.map(\.description).joined(separator: ",")
    guard let address = self.fleet.address(of: owner),
      let response = try? await self.fleet.http.send(
        HTTPRequest(.get, "\(list.target)&shard=\(numbers)&routed=1"), to: address,
        within: .seconds(5))
    else { return .notOwner }
    if response.status == .notFound { return .outdated(owner) }
    guard response.status == .ok, let page = try? DevicePage(response.body) else {
      return .notOwner
    }
    return .devices(page)
  }

  /// The devices of shards that this server owns; `nil` if it does not own all of them.
  private func devices(for list: DeviceList, in shards: [ShardID]) async -> DevicePage? {
    var page = DevicePage(list, [])
    for shard in Set(shards) {
      guard let found = await self.fleet.host.devices(for: list, in: shard) else { return nil }
      page = DevicePage(list, page.devices + found, hasMore: page.next != nil)
    }
    return page
  }

  /// Responds to another server, for the shards whose numbers it gives.
  private func devicesHere(_ list: DeviceList, _ request: HTTPRequest) async -> HTTPResponse {
    let text = request.queryValue("shard") ?? ""
    let numbers = text.split(separator: ",").map { Int($0) }
    guard !numbers.isEmpty, numbers.allSatisfy({ $0 ?? -1 >= 0 }) else {
      return .text("shard: numbers are expected, not '\(text)'\n", .badRequest)
    }
    let shards = numbers.compactMap { $0.map { ShardID($0) } }
    guard let page = await self.devices(for: list, in: shards) else {
      return .text("this server does not own all of these shards\n", .misdirectedRequest)
    }
    return Self.response(page)
  }

  private static func response(_ page: DevicePage) -> HTTPResponse {
    HTTPResponse(headers: ["Content-Type": "application/json"], body: page.json)
  }
}
