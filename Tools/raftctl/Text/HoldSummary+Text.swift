import RaftCommandLine
import RaftJSON
import RaftService

extension HoldSummary? {
  /// A line that says what is held, with the names of the paused queues; `nil` if nothing is.
  var line: String? {
    guard let holds = self else { return nil }
    let names: [String] = holds.queues.map { "'\($0.printable)'" }
    let list: String = (names + (holds.queueCount > names.count ? ["…"] : [])).joined(
      separator: ", ")
    return holds.text + (names.isEmpty ? "" : "; paused queues: \(list)") + "\n"
  }

  /// Writes the member `held` of a JSON object.
  func writeMember(to writer: inout JSONWriter) {
    writer.member("held") { writer in
      writer.object { writer in
        writer.member("all", self?.pausesAll ?? false)
        writer.member("after_restore", self?.isAfterRestore ?? false)
        writer.member("queues", self?.queues ?? [])
      }
    }
  }
}
