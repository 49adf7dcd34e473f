import RaftCommandLine
import RaftJSON
import RaftSimulator

/// A tally for people and for programs.
struct TallyReport {
  let tally: Tally
  let network: String
  /// Where what is needed to look into findings was kept; `nil` if there are none.
  let kept: String?
  /// Whether the clients wrote to a journal, and not to registers.
  var isApplication = false

  /// A few tables.
  var text: String {
    var rows: [[String]] = []
    var family = ""
    for kind in FaultKind.allCases {
      if kind.family != family {
        family = kind.family
        rows.append([family])
      }
      rows.append(["  " + kind.rawValue, "\(self.tally.faults[kind] ?? 0)"])
    }
    rows.append(["what came of them"])
    for (effect, count) in self.tally.effects.sorted(by: { $0.key < $1.key }) {
      rows.append(["  " + effect, "\(count)"])
    }
    rows.append(["clients"])
    if !self.isApplication {
      rows.append(["  calls on registers, completed", "\(self.tally.succeeded)"])
      rows.append(["  calls on registers, rejected without effect", "\(self.tally.failed)"])
      rows.append(["  calls on registers of unknown outcome", "\(self.tally.unknown)"])
    }
    rows.append(["  writes acknowledged, to be there for ever", "\(self.tally.acknowledged)"])
    rows.append(["  of these looked for, at each member", "\(self.tally.lookups)"])
    let widest = rows.compactMap { $0.count > 1 ? $0[0].count : nil }.max() ?? 0
    rows[0][0] += String(repeating: " ", count: max(0, widest - rows[0][0].count))
    rows[0].append("")
    let faults = self.tally.faults.values.reduce(0, +)
    return "network: \(self.network)\n" + TextTable.aligned(rows, left: 1)
      + "\(counted(self.tally.rounds, "round")), \(counted(faults, "fault")): \(self.verdict)\n"
  }

  private var verdict: String {
    guard !self.tally.findings.isEmpty else {
      return self.isApplication
        ? "no write or timer was lost or doubled, no effect lost, no event skipped silently"
        : "nothing acknowledged was lost, every history is linearizable"
    }
    let lines = self.tally.findings.map { "\n  seed \($0.seed): \($0.what)" }.joined()
    let location = self.kept.map { "\nlogs, history and data are kept in \($0)" } ?? ""
    return "\(counted(self.tally.findings.count, "finding"))\(lines)\(location)"
  }

  /// One object on one line.
  var json: String {
    let tally = self.tally
    let findings = tally.findings.map { finding -> JSON in
      ["seed": .integer(finding.seed), "what": .string(finding.what)]
    }
    let report: JSON = [
      "rounds": .integer(tally.rounds), "network": .string(self.network),
      "faults": .counts(FaultKind.allCases.map { ("\($0)", tally.faults[$0] ?? 0) }),
      "effects": .counts(tally.effects.sorted { $0.key < $1.key }),
      "calls_answered": .integer(tally.succeeded), "calls_refused": .integer(tally.failed),
      "calls_unknown": .integer(tally.unknown),
      "writes_acknowledged": .integer(tally.acknowledged),
      "writes_looked_for": .integer(tally.lookups),
      "findings": .array(findings), "kept": self.kept.map(JSON.string) ?? .null,
    ]
    return report.text() + "\n"
  }
}
