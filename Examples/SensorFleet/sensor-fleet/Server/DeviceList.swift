import RaftHTTP
import RaftJSON
import SensorFleetModel

/// What a request for a list of devices asks for.
///
/// Names are compared by their bytes: so all servers have one order, and a list can go on behind any
/// name.
struct DeviceList: Equatable, Sendable {
  /// How many devices one response may have.
  static let limitMax = 10_000

  /// The whole name of the only device that is wanted; `nil` for all.
  var device: String?
  /// How the names begin.
  var prefix = ""
  /// The name behind which the list begins; empty for its start.
  var after = ""
  /// How many devices are wanted at most.
  var limit = 1000

  init() {}

  /// Parses the parameters of a request.
  ///
  /// - Throws: ``FieldError`` for an invalid one.
  init(_ request: HTTPRequest) throws(FieldError) {
    self.device = request.queryValue("device")?.withPlainSpaces
    self.prefix = request.queryValue("prefix") ?? self.prefix
    self.after = request.queryValue("after") ?? self.after
    for (field, name) in [("prefix", self.prefix), ("after", self.after)]
    where name.utf8.count > Reading.nameMax {
      throw FieldError(field, "it has more than \(Reading.nameMax) bytes, as no name has")
    }
    guard let text = request.queryValue("limit") else { return }
    guard let limit = Int(text), (1...Self.limitMax).contains(limit) else {
      throw FieldError("limit", "it must be a number from 1 to \(Self.limitMax), not '\(text)'")
    }
    self.limit = limit
  }

  /// The request for the same list.
  var target: String {
    "/devices?prefix=\(self.prefix.percentEncoded)&after=\(self.after.percentEncoded)"
      + "&limit=\(self.limit)" + (self.device.map { "&device=\($0.percentEncoded)" } ?? "")
  }

  /// Whether the list can have this name.
  func mayHave(_ name: String) -> Bool {
    self.device.map { $0.utf8.elementsEqual(name.utf8) } ?? true
      && name.utf8.starts(with: self.prefix.utf8)
      && self.after.utf8.lexicographicallyPrecedes(name.utf8)
  }

  /// The names of the list among these, and one more if there are more.
  func part(of names: [String]) -> ArraySlice<String> {
    names.filter(self.mayHave).sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.prefix(
      self.limit + 1)
  }
}

/// A part of a list of devices.
struct DevicePage: Sendable {
  /// The devices, in the order of the bytes of their names.
  let devices: [DeviceSummary]
  /// The name behind which the next part begins; `nil` at the end.
  let next: String?
  /// The shards whose devices are missing.
  var unavailable: [ShardID] = []

  /// Puts together what shards have.
  ///
  /// - Parameters:
  ///   - list: What was asked for.
  ///   - found: The devices of all shards, in any order.
  ///   - hasMore: Whether a shard has more of them.
  init(_ list: DeviceList, _ found: [DeviceSummary], hasMore: Bool = false) {
    let sorted = found.sorted { $0.device.utf8.lexicographicallyPrecedes($1.device.utf8) }
    self.devices = Array(sorted.prefix(list.limit))
    self.next = hasMore || sorted.count > list.limit ? self.devices.last?.device : nil
  }

  /// Parses a response.
  init(_ body: [UInt8]) throws(JSONError) {
    let root = try JSONDocument(body).root
    self.devices = try root["devices"].elements().map(DeviceSummary.init(json:))
    self.next = try root.optional("next")?.string()
    if let shards = try root.optional("unavailable_shards") {
      for shard in try shards.elements() { self.unavailable.append(try ShardID(json: shard)) }
    }
  }

  /// The response as JSON.
  var json: [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.member("devices", self.devices)
      if let next = self.next { writer.member("next", next) }
      if !self.unavailable.isEmpty { writer.member("unavailable_shards", self.unavailable) }
    }
    return writer.finish()
  }
}
