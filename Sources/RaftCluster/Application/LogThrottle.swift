package import Raft
import RaftConcurrency

/// Limits the log lines about failures that repeat, for all replicas of a server or host.
///
/// A receiver that is down fails each attempt of each effect, which would fill the disk with equal lines.
/// So the first line with a message begins a minute, in which that message is written once for each group
/// and reason, and at most ``linesMax`` times. The other lines are counted. When the minute is over, the
/// last of them is written, with their number in the field `occurrences`.
///
/// So the lines of a minute, and the memory that they take here, do not depend on the number of failures,
/// reasons or groups.
package final class LogThrottle: Sendable {
  /// Writes a line, with the fields of its replica.
  package typealias Destination = @Sendable (NodeLogger.Level, String, [String: Any]) -> Void

  /// What tells lines with the same message apart.
  private struct Subject: Hashable {
    let group: String?
    let reason: String?
  }

  /// The last of the lines that were left out.
  private struct Omission: Sendable {
    let level: NodeLogger.Level
    let message: String
    let fields: [String: String]
    let destination: Destination
    let count: Int

    func write() {
      var fields: [String: Any] = self.fields
      fields["occurrences"] = self.count
      self.destination(self.level, self.message, fields)
    }
  }

  /// The lines with one message since the first of them.
  private struct Window {
    let end: Instant
    var written: Set<Subject> = []
    var omission: Omission?
  }

  /// How many lines with one message are written in a window, besides the summary.
  package static let linesMax: Int = 10
  private static let windowDuration: Duration = .seconds(60)

  private let clock: any NodeClock
  /// By their messages, which are fixed phrases.
  private let windows = Guarded<[String: Window]>([:])

  package init(clock: any NodeClock) { self.clock = clock }

  /// Writes a line or counts it; the field `reason` says whether it repeats another one of its group.
  package func log(
    _ level: NodeLogger.Level, _ message: String, _ fields: [String: Any], of group: String?,
    to destination: @escaping Destination
  ) {
    self.writeSummaries()
    let texts: [String: String] = fields.mapValues { "\($0)" }
    let subject = Subject(group: group, reason: texts["reason"])
    let end: Instant = self.clock.now() + Self.windowDuration
    let isWritten: Bool = self.windows.withLock { windows in
      var window: Window = windows.removeValue(forKey: message) ?? Window(end: end)
      defer { windows[message] = window }
      if window.written.count < Self.linesMax, window.written.insert(subject).inserted {
        return true
      }
      window.omission = Omission(
        level: level, message: message, fields: texts, destination: destination,
        count: (window.omission?.count ?? 0) + 1)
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
