import RaftCommandLine
import RaftJSON
import RaftPlatform
import RaftService

extension EffectList {
  /// The table of the queues if there are any, and that of the effects.
  ///
  /// - Parameter isOnlyGivenUp: Whether the other effects were left out, so that their counts say nothing.
  func tables(isOnlyGivenUp: Bool) -> String {
    guard let queues = self.queues, !queues.isEmpty else { return self.effectTable }
    let rows: [[String]] = queues.map { queue in
      let tried: [Int] = isOnlyGivenUp ? [] : [queue.count, queue.runningCount, queue.failingCount]
      let name: String = Self.shown(queue.name).printable
      return [name] + tried.map { "\($0)" } + [queue.givenUpCount.map { "\($0)" } ?? "-"]
    }
    let heading: [String] =
      isOnlyGivenUp
      ? ["QUEUE", "GIVEN UP"] : ["QUEUE", "PENDING", "RUNNING", "FAILING", "GIVEN UP"]
    return TextTable.aligned([heading] + rows, left: 1) + "\n" + self.effectTable
  }

  private var effectTable: String {
    let hasOptions: Bool = self.effects.contains { $0.name ?? $0.queue != nil }
    let rows: [[String]] = self.effects.map { effect -> [String] in
      let next: String =
        effect.isGivenUp == true
        ? "given up" : effect.isRunning ? "running" : effect.nextAttempt?.dateText ?? "now"
      let failures: String =
        "\(effect.failureCount)" + (effect.attemptsMax.map { " of \($0)" } ?? "")
      let names: [String] = hasOptions ? [Self.shown(effect.queue), Self.shown(effect.name)] : []
      return [effect.id, failures, next] + names + [effect.content, effect.lastFailure ?? "-"]
    }
    let names: [String] = hasOptions ? ["QUEUE", "NAME"] : []
    let givenUp: Int = self.givenUpCount ?? 0
    return ApplicationText.table(
      ["ID", "FAILURES", "NEXT ATTEMPT"] + names + ["EFFECT", "LAST FAILURE"], rows,
      "\(counted(self.count, "effect")), \(self.failingCount) failing"
        + (givenUp > 0 ? ", \(givenUp) given up" : ""),
      isTruncated: self.count > rows.count) + (self.holds.line ?? "")
  }

  /// Makes an empty name visible, and different from none.
  private static func shown(_ name: String?) -> String {
    name.map { $0.isEmpty ? "\"\"" : $0 } ?? "-"
  }

  /// Writes the members of the list's JSON object.
  func writeMembers(to writer: inout JSONWriter) {
    writer.member("count", self.count)
    writer.member("failing", self.failingCount)
    writer.member("given_up", self.givenUpCount)
    if self.holds != nil { self.holds.writeMember(to: &writer) }
    writer.member("effects") { writer in
      writer.array(self.effects) { writer, effect in
        writer.object { writer in
          writer.member("id", effect.id)
          writer.member("effect", effect.content)
          writer.member("failures", effect.failureCount)
          writer.member("last_failure", effect.lastFailure)
          writer.member("next_attempt", effect.nextAttempt?.nanoseconds)
          writer.member("running", effect.isRunning)
          writer.member("name", effect.name)
          writer.member("queue", effect.queue)
          writer.member("attempts_max", effect.attemptsMax)
          writer.member("given_up", effect.isGivenUp == true)
        }
      }
    }
    writer.member("queues") { writer in
      writer.array(self.queues ?? []) { writer, queue in
        writer.object { writer in
          writer.member("name", queue.name)
          writer.member("count", queue.count)
          writer.member("running", queue.runningCount)
          writer.member("failing", queue.failingCount)
          writer.member("given_up", queue.givenUpCount)
        }
      }
    }
  }
}
