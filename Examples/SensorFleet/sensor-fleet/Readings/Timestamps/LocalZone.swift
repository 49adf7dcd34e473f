import RaftPlatform

/// The time zone of times that name none.
enum LocalZone: Equatable, Sendable {
  /// A fixed distance to UTC, in seconds.
  case offset(Int)
  /// A zone of the system's list, such as `Europe/Paris`.
  case named(String)

  static let utc = LocalZone.offset(0)

  /// Parses `+01:00`, `UTC`, or the name of a zone that this system knows.
  ///
  /// - Throws: ``FieldError`` if it is neither.
  init(_ text: String, of field: String) throws(FieldError) {
    var cursor = TextCursor(text)
    if let seconds = try? TimestampReader.offset(&cursor), cursor.isAtEnd {
      self = .offset(seconds)
      return
    }
    let directory = getenv("TZDIR").map { String(cString: $0) } ?? "/usr/share/zoneinfo"
    var status = stat()
    let isName = text.first?.isLetter == true && !text.contains("..")
    guard isName, stat("\(directory)/\(text)", &status) == 0, status.st_mode & S_IFMT == S_IFREG
    else {
      throw FieldError(
        field,
        "'\(text)' is neither an offset such as +01:00 nor a zone of \(directory) such as Europe/Paris"
      )
    }
    self = .named(text)
  }

  /// The times in UTC at which clocks show this local time; all in seconds since 1970.
  ///
  /// None if clocks skipped it, and two if they showed it again, as when summer begins and ends.
  func times(of local: Int) -> [Int] {
    switch self {
    case .offset(let seconds): return [local - seconds]
    case .named(let name):
      Self.use(name)
      let around = [local - 86_400, local + 86_400].map(Self.distance)
      let distances = around[0] == around[1] ? [around[0]] : around
      return distances.map { local - $0 }.filter { local - $0 == Self.distance(at: $0) }.sorted()
    }
  }

  /// The distance to UTC at this time, in the process's zone.
  private static func distance(at time: Int) -> Int {
    var time = time_t(time)
    var parts = tm()
    localtime_r(&time, &parts)
    return parts.tm_gmtoff
  }

  /// The C library has one zone a process; a command line names one at most.
  private static func use(_ name: String) {
    guard getenv("TZ").map({ String(cString: $0) }) != ":\(name)" else { return }
    setenv("TZ", ":\(name)", 1)
    tzset()
  }
}
