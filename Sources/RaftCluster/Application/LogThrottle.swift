package import Raft
import RaftConcurrency

/// Rate-limits the log output about repeated failures, for all replicas of a server or host.
///
/// A receiver that is down fails every attempt of every effect, which would fill the disk with
/// identical lines. So the first line with a given message opens a window of one minute. Within it,
/// the message is written once for each combination of group, queue and reason, up to a limit per
/// group and an overall limit. The other lines are only counted. When the window ends, the last of
/// them is written, with their number in the field `occurrences`.
///
/// A line can also be the only record of an *item*, such as a timer whose command failed. Such
/// lines are written once per item, up to a much higher limit.
///
/// Invariant: the lines per minute and the memory used here are bounded, whatever the number of
/// failures, reasons or groups.
package final class LogThrottle: Sendable {
  /// Writes a line to the log output, adding the fields of its replica.
  package typealias Destination = @Sendable (NodeLogger.Level, String, [String: Any]) -> Void

  /// The properties that distinguish lines with the same message.
  private struct Subject: Hashable {
    let group: String?
    let queue: String?
    let reason: String?
    let item: String?
    let topic: String?
  }

  /// The last suppressed line of a window, which becomes the window's summary.
  private struct Omission: Sendable {
    let level: NodeLogger.Level
    let message: String
    let fields: [String: String]
    let destination: Destination
    /// The number of suppressed lines, and the totals of their ``LogThrottle/summedFields``.
    let totals: [String: Int]

    func write() {
      self.destination(
        self.level, self.message, self.fields.merging(self.totals.mapValues(String.init)) { $1 })
    }
  }

  /// The written and the suppressed lines with one message, during one minute.
  private struct Window {
    let end: Instant
    var written: Set<Subject> = []
    var omission: Omission?

    /// Returns whether a line should be written, and records its subject if so.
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

  /// How many lines with one message are written per window, not counting the summary.
  package static let linesMax: Int = 30
  /// How many of a window's lines one group may write, so that it cannot hide the failures of
  /// others.
  package static let groupLinesMax: Int = 5
  /// How many lines with one message are written per window if they name items.
  package static let itemLinesMax: Int = 1000
  /// The numeric fields that a summary adds up over the suppressed lines.
  private static let summedFields: [String] = ["count", "dropped"]
  private static let windowDuration: Duration = .seconds(60)

  private let clock: any NodeClock
  /// The open windows by message; messages are fixed phrases, so their number is bounded.
  private let windows = Guarded<[String: Window]>([:])

  package init(clock: any NodeClock) { self.clock = clock }

  /// Writes a line, or only counts it if it is a repetition or exceeds a limit.
  ///
  /// A line repeats another if they have the same message, group, topic, item and field `queue`.
  /// Lines without an item must also have the same field `reason`.
  ///
  /// - Parameters:
  ///   - item: Identifies what has failed, if this line is the only record of it.
  ///   - topic: A further distinction between lines, which does not raise the limits.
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

  /// Closes the windows that have expired, and writes their summaries; call it regularly.
  ///
  /// - Parameter endsAll: Whether to close all windows, because the server is stopping.
  package func writeSummaries(endsAll: Bool = false) {
    let now: Instant = self.clock.now()
    let omissions: [Omission] = self.windows.withLock { windows in
      let ended: [String] = windows.filter { endsAll || $0.value.end <= now }.keys.sorted()
      return ended.compactMap { windows.removeValue(forKey: $0)?.omission }
    }
    for omission in omissions { omission.write() }
  }
}
