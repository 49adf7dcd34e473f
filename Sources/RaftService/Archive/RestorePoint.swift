public import Raft
import RaftCluster

/// The moment as of which a ``LogArchive`` is turned into a backup.
public enum RestorePoint: Hashable, Sendable, CustomStringConvertible {
  /// After the last entry whose time is not later.
  case time(Timestamp)
  /// After the entry with this index.
  case index(LogIndex)
  /// After the last entry that is archived; for all groups of a host, at the last moment that all logs have.
  case end

  /// Reads `2027-01-02T09:30:00Z`, `2027-01-02 10:30 +01:00`, `10m ago`, `entry 1234` or `end`.
  ///
  /// - Throws: `ClusterError` of the kind `invalid`, also for a time without a zone.
  public init(_ text: String, now: Timestamp = SystemClock().timestamp()) throws {
    var words = text.uppercased().split(whereSeparator: \.isWhitespace)
    if words == ["END"] {
      self = .end
    } else if words.count == 2, ["ENTRY", "INDEX"].contains(words[0]), let index = UInt64(words[1]),
      index < 1 << 62
    {
      self = .index(LogIndex(index))
    } else if words.last == "AGO",
      let age = Duration(spelled: words.dropLast().joined(separator: " "))
    {
      self = .time(now - age)
    } else {
      // `date` and Go print the name of a zone after its offset, and Postgres only the hours of that.
      if words.count == 4, words[3].allSatisfy(\.isLetter) { words.removeLast() }
      var time = String(words.joined(separator: " ").map { $0 == "," ? "." : $0 })
      if time.hasSuffix("UTC") || time.hasSuffix("GMT") { time = time.dropLast(3) + "Z" }
      let zone = time.dropFirst(10).drop { !"Z+-".contains($0) }
      guard let stamp = DateText.timestamp(of: time + (zone.count == 3 ? ":00" : "")) else {
        throw ClusterError(
          .invalid,
          "'\(text.prefix(64))' is not a point in time: write it like '2027-01-02 09:30:00Z', "
            + "'2027-01-02T10:30:00+01:00', '10m ago', 'entry 1234' or 'end'")
      }
      guard !zone.isEmpty else {
        let whole = time.count > 10 ? time : time + " 00:00"
        throw ClusterError(
          .invalid,
          "'\(text)' has no time zone: write '\(whole)Z' for UTC, or add an offset such as +01:00")
      }
      self = .time(stamp)
    }
  }

  var time: Timestamp? { if case .time(let time) = self { time } else { nil } }

  /// A text that ``init(_:now:)`` reads as exactly this point.
  public var description: String {
    switch self {
    case .time(let time) where time.nanoseconds % 1_000_000 == 0: time.millisecondText
    case .time(let time):
      "\(time.dateText.dropLast()).\(String(1_000_000_000 + time.nanoseconds % 1_000_000_000).dropFirst())Z"
    case .index(let index): "entry \(index)"
    case .end: "end"
    }
  }
}
