package import Raft
import RaftConcurrency

/// Limits the log lines about failures that repeat, for all replicas of a server or host.
///
/// A receiver that is down fails each attempt of each effect, which would fill the disk with equal lines.
/// So the first line with a message begins a minute, in which that message is written once for each group,
/// queue and reason, up to a limit for each group and one for all. The other lines are counted. When the minute is
/// over, the last of them is written, with their number in the field `occurrences`. A line that is the only
/// record of an item is written once for each item, up to a much higher limit.
///
/// So the lines of a minute, and the memory that they take here, have a limit, whatever the number of
/// failures, reasons or groups.
package final class LogThrottle: Sendable {
  /// Writes a line, with the fields of its replica.
  package typealias Destination = @Sendable (NodeLogger.Level, String, [String: Any]) -> Void

  /// What tells lines with the same message apart.
  private struct Subject: Hashable {
    let group: String?
    let queue: String?
    let reason: String?
    let item: String?
    let topic: String?
  }

  /// The last of the lines that were left out.
  private struct Omission: Sendable {
    let level: NodeLogger.Level
    let message: String
    let fields: [String: String]
    let destination: Destination
    /// The number of all those lines, and the totals of their ``LogThrottle/summedFields``.
    let totals: [String: Int]

    func write() {
      self.destination(
        self.level, self.message, self.fields.merging(self.totals.mapValues(String.init)) { $1 })
    }
  }

  /// The lines with one message since the first of them.
  private struct Window {
    let end: Instant
    var written: Set<Subject> = []
    var omission: Omission?

    /// Returns whether a line is to be written, and then notes it.
    mutating func admit(_ subject: Subject) -> Bool {
      let hasRoom: Bool =
        if subject.item != nil {
          self.written.count < LogThrottle.itemLinesMax
        } else {
          self.written.count < LogThrottle.linesMax
            && self.written.count { $0.group == subject.group } < LogThrottle.groupLinesMax
        }
      return hasRoom && self.written.insert(subject).inserted
    }
  }

  /// How many lines with one message are written in a window, besides the summary.
  package static let linesMax: Int = 30
  /// How many of those one group gets, so that it cannot hide the failures of the others.
  package static let groupLinesMax: Int = 5
  /// The limit for lines about items.
  package static let itemLinesMax: Int = 1000
  /// The fields that count something.
  private static let summedFields: [String] = ["count", "dropped"]
  private static let windowDuration: Duration = .seconds(60)

  private let clock: any NodeClock
  /// By their messages, which are fixed phrases.
  private let windows = Guarded<[String: Window]>([:])

  package init(clock: any NodeClock) { self.clock = clock }

  /// Writes a line or counts it; its item, or else its fields `queue` and `reason`, say whether it repeats one of its group.
  ///
  /// - Parameter topic: What else tells lines apart, within the same limits as their reasons.
  package func log(
    _ level: NodeLogger.Level, _ message: String, _ fields: [String: Any], of group: String?,
    item: String?, topic: String? = nil, to destination: @escaping Destination
  ) {
    self.writeSummaries()
    let texts: [String: String] = fields.mapValues { "\($0)" }
    let subject = Subject(
      group: group, queue: texts["queue"], reason: item == nil ? texts["reason"] : nil, item: item,
      topic: topic)
    let end: Instant = self.clock.now() + Self.windowDuration
    let isWritten: Bool = self.windows.withLock { windows in
      var window: Window = windows.removeValue(forKey: message) ?? Window(end: end)
      defer { windows[message] = window }
      if window.admit(subject) { return true }
      var totals: [String: Int] = window.omission?.totals ?? [:]
      totals["occurrences", default: 0] += 1
      for name in Self.summedFields {
        if let count = texts[name].flatMap({ Int($0) }) { totals[name, default: 0] += count }
      }
      window.omission = Omission(
        level: level, message: message, fields: texts, destination: destination, totals: totals)
      return false
    }
    if isWritten { destination(level, message, texts) }
  }

  /// Ends the windows whose time is over, and sums up what they have left out; call it regularly.
  ///
  /// - Parameter endsAll: Whether the others end too, since the server stops.
  package func writeSummaries(endsAll: Bool = false) {
    let now: Instant = self.clock.now()
    let omissions: [Omission] = self.windows.withLock { windows in
      let ended: [String] = windows.filter { endsAll || $0.value.end <= now }.keys.sorted()
      return ended.compactMap { windows.removeValue(forKey: $0)?.omission }
    }
    for omission in omissions { omission.write() }
  }
}
