import RaftCommandLine
import RaftJSON
import RaftPlatform
import RaftService

extension TimerList {
  /// The table of the timers, followed by their counts.
  var table: String {
    let failing: Int = self.failingCount ?? 0
    let recurs: Bool = self.timers.contains { $0.interval != nil }
    let rows: [[String]] = self.timers.map { timer in
      [timer.id, timer.due.dateText, timer.name ?? "-", timer.command]
        + (recurs ? [timer.interval.map { Duration.nanoseconds($0).forPeople } ?? "-"] : [])
        + (failing == 0 ? [] : ["\(timer.failureCount ?? 0)", timer.lastFailure ?? "-"])
    }
    return ApplicationText.table(
      ["ID", "DUE", "NAME", "COMMAND"] + (recurs ? ["EVERY"] : [])
        + (failing == 0 ? [] : ["FAILURES", "LAST FAILURE"]), rows,
      counted(self.count, "timer") + (failing == 0 ? "" : ", \(failing) failing"),
      isTruncated: self.count > rows.count)
  }

  /// Writes the members of the list's JSON object.
  func writeMembers(to writer: inout JSONWriter) {
    writer.member("count", self.count)
    writer.member("failing", self.failingCount ?? 0)
    writer.member("timers") { writer in
      writer.array(self.timers) { writer, timer in
        writer.object { writer in
          writer.member("id", timer.id)
          writer.member("name", timer.name)
          writer.member("due", timer.due.nanoseconds)
          writer.member("interval", timer.interval)
          writer.member("command", timer.command)
          writer.member("failures", timer.failureCount ?? 0)
          writer.member("last_failure", timer.lastFailure)
        }
      }
    }
  }
}
