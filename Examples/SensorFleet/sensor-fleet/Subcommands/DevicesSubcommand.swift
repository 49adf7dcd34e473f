import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// The subcommand that lists the devices.
struct DevicesSubcommand: Equatable, Sendable {
  let list: DeviceList
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    var list = DeviceList()
    list.prefix = arguments.operands.first ?? ""
    self.list = list
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      var rows = [["DEVICE", "FIRST", "LAST", "VALUES"]]
      let gap = try await client.forEachDevice(of: self.list) { device in
        rows.append([
          device.device, TimestampText.of(device.first), TimestampText.of(device.last),
          device.values.joined(separator: ", "),
        ])
        return true
      }
      guard rows.count > 1 else { return gap ?? self.list.nothingFound }
      var report = gap ?? Report()
      report.output = TextTable.aligned(rows, left: 4)
      return report
    }
  }
}

extension DeviceList {
  /// The report if there is no such device.
  var nothingFound: Report {
    let kind = self.prefix.isEmpty ? "" : " whose name begins with '\(self.prefix)'"
    return Report(note: "there is no device\(kind)", code: .noMatch)
  }

  /// The list that goes on behind a part; `nil` at the end.
  func following(_ page: DevicePage) -> DeviceList? {
    guard let next = page.next else { return nil }
    var list = self
    list.after = next
    return list
  }
}

extension FleetClient {
  /// Passes on the devices of a list, until the body returns `false`.
  ///
  /// - Returns: A report that names the shards that are missing; `nil` if the list is complete.
  func forEachDevice(
    of list: DeviceList, _ body: (DeviceSummary) async throws -> Bool
  ) async throws -> Report? {
    var missing: Set<ShardID> = []
    var next: DeviceList? = list
    pages: while let part = next {
      let page = try await self.devices(part)
      missing.formUnion(page.unavailable)
      for device in page.devices where try await !body(device) { break pages }
      next = part.following(page)
    }
    guard !missing.isEmpty else { return nil }
    return Report(
      note: "incomplete: the devices of \(FleetCondition.shards(missing.sorted())) are missing; "
        + "'sensor-fleet status' shows why", code: .outcomeUnknown)
  }

  /// A part of the list of devices.
  func devices(_ list: DeviceList) async throws(ClientError) -> DevicePage {
    let response: HTTPResponse
    do throws(ClientError) {
      response = try await self.ask(.get, list.target + "&partial=1")
    } catch {
      // Only a server that does not know the path has nothing there.
      guard case .notFound = error else { throw error }
      throw .rejected("the server is of a version that does not list devices: upgrade it first")
    }
    do throws(JSONError) {
      return try DevicePage(response.body)
    } catch {
      throw .rejected("the response cannot be parsed: \(error)")
    }
  }
}
