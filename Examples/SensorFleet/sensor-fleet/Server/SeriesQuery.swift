import RaftHTTP

/// A query for the readings of one device.
struct SeriesQuery: Equatable, Sendable {
  /// How several values are combined into one.
  enum Aggregate: String, CaseIterable, Sendable {
    case none
    case count
    case min
    case max
    case mean
    case sum
    case last
  }

  let device: String
  /// The start of the window, in milliseconds since 1970.
  let from: Int64
  /// The end of the window, exclusive.
  let end: Int64
  /// The name of one value; `nil` for all.
  let name: String?
  let aggregate: Aggregate
  /// The length of the parts that are aggregated, in milliseconds; `nil` for the whole window.
  let every: Int64?
  /// How many samples, or aggregates, each value may have in the response; `nil` for all.
  let limit: Int?

  /// How many parts a window may have.
  static let partsMax: Int64 = 10_000

  /// Parses the parameters of a request.
  ///
  /// - Throws: ``FieldError`` for a missing or invalid parameter.
  init(_ request: HTTPRequest) throws(FieldError) {
    guard let device = request.queryValue("device")?.withPlainSpaces, !device.isEmpty else {
      throw FieldError("device", "it is missing")
    }
    self.device = device
    var times = try TimestampReader(request)
    times.allowsEarly = true
    self.from = try Self.time("from", request, times)
    self.end = try Self.time("to", request, times)
    guard self.from < self.end else {
      throw FieldError("to", "\(self.end) is not after from, \(self.from)")
    }
    self.name = request.queryValue("value")?.withPlainSpaces
    let word = request.queryValue("aggregate") ?? "none"
    guard let aggregate = Aggregate(rawValue: word) else {
      let words = Aggregate.allCases.map(\.rawValue).joined(separator: ", ")
      throw FieldError("aggregate", "it must be one of \(words), not '\(word)'")
    }
    self.aggregate = aggregate
    self.limit = try request.queryValue("limit").map { text throws(FieldError) in
      guard let limit = Int(text), limit > 0 else {
        throw FieldError("limit", "it must be a number from 1 on, not '\(text)'")
      }
      return limit
    }
    guard let text = request.queryValue("every") else {
      self.every = nil
      return
    }
    let (length, isTooLong) = self.end.subtractingReportingOverflow(self.from)
    guard let every = Int64(text), every > 0, !isTooLong, length / every < Self.partsMax,
      aggregate != .none
    else {
      throw FieldError(
        "every",
        "it must be milliseconds that cut the window into less than \(Self.partsMax) "
          + "parts, with an aggregate, not '\(text)'")
    }
    self.every = every
  }

  private static func time(
    _ name: String, _ request: HTTPRequest, _ times: TimestampReader
  ) throws(FieldError) -> Int64 {
    guard let text = request.queryValue(name) else {
      throw FieldError(name, "it is missing: a query has bounds, from and to")
    }
    // A plus that was not encoded arrives as a space: 2026-11-21T08:30:00+01:00.
    if let space = text.lastIndex(of: " "), text[..<space].contains(":"),
      let time = try? times.milliseconds(
        "\(text[..<space])+\(text[space...].dropFirst())", of: name)
    {
      return time
    }
    return try times.milliseconds(text, of: name)
  }

  /// The time of the row of the response to which a value of this time belongs.
  func rowTime(of time: Int64) -> Int64 {
    guard self.aggregate != .none else { return time }
    return self.every.map { self.from + (time - self.from) / $0 * $0 } ?? self.from
  }
}

extension HTTPRequest {
  /// The value of an option that says how readings are meant.
  ///
  /// A plus that was not encoded, as in `time-zone=+01:00`, arrives as a space.
  func option(_ name: String) -> String? {
    self.queryValue(name).map { $0.first == " " ? "+\($0.dropFirst())" : $0 }
  }
}

extension TimestampReader {
  /// Parses the parameters of a request that say how its times are meant.
  ///
  /// - Throws: ``FieldError`` for an invalid one. A server knows offsets, and no names of zones: its
  ///   process has one zone for all requests.
  init(_ request: HTTPRequest) throws(FieldError) {
    try self.init { request.option($0) }
    if case .named(let name) = self.zone {
      throw FieldError("time-zone", "'\(name)' is not an offset such as +01:00")
    }
  }
}
