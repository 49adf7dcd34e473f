import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing

/// The verb that lists the devices.
struct DevicesVerb: Equatable, Sendable {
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
      var list: DeviceList? = self.list
      while let part = list {
        let page = try await client.devices(part)
        for device in page.devices {
          rows.append([
            device.device, MomentText.of(device.first), MomentText.of(device.last),
            device.values.joined(separator: ", "),
          ])
        }
        list = part.following(page)
      }
      guard rows.count > 1 else { return self.list.nothingFound }
      return Report(output: TextTable.aligned(rows, left: 4))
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
  /// A part of the list of devices.
  func devices(_ list: DeviceList) async throws(ClientError) -> DevicePage {
    let response: HTTPResponse
    do throws(ClientError) {
      response = try await self.ask(.get, list.target)
    } catch {
      // Only a server that does not know the path has nothing there.
      guard case .notFound = error else { throw error }
      throw .refused("the server is of a version that does not list devices: upgrade it first")
    }
    do throws(JSONError) {
      return try DevicePage(response.body)
    } catch {
      throw .refused("the response cannot be parsed: \(error)")
    }
  }
}
