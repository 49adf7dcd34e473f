import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// The subcommand that sets how long the fleet keeps readings.
struct KeepSubcommand: Equatable, Sendable {
  /// `nil` for ever.
  let days: Int?
  /// Whether readings may be removed.
  let isAgreed: Bool
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    let text = arguments.operands[0]
    let range = FleetConfiguration.retentionRange
    let days = Int(text).flatMap { range.contains($0) ? $0 : nil }
    guard days != nil || text == "forever" else {
      throw arguments.error(
        "DAYS must be a number from \(range.lowerBound) to \(range.upperBound), or 'forever', "
          + "not '\(text)'")
    }
    self.days = days
    self.isAgreed = arguments.has("yes")
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      let response = try await client.ask(.get, "/configuration")
      let fleet = try FleetConfiguration(json: JSONDocument(response.body).root)
      if !self.isAgreed, let loss = self.loss(from: fleet.retentionDays) {
        throw Failure(.failed, "\(loss); nothing is changed yet: add --yes if that is meant")
      }
      try await client.ask(.post, "/keep", Self.request(days: self.days)).checkForRejection()
      return Report(output: "readings are kept \(Self.time(self.days))\n")
    }
  }

  /// What is removed for good, in words; `nil` if nothing is.
  ///
  /// - Parameter present: For how many days readings are kept now.
  func loss(from present: Int?) -> String? {
    guard let days = self.days, days < present ?? .max else { return nil }
    let rest = "all readings that are older than \(counted(days, "day"))"
    guard let present else { return "\(rest) will be removed for good" }
    return "\(counted(present - days, "day")) of readings will be removed for good: \(rest)"
  }

  /// The body of the request.
  static func request(days: Int?) -> [UInt8] {
    let json: JSON = ["days": days.map { .number(JSONNumber($0)) } ?? .null]
    return json.bytes()
  }

  /// For how long readings are kept, in words.
  static func time(_ days: Int?) -> String {
    days.map { "for \(counted($0, "day"))" } ?? "for ever"
  }
}
