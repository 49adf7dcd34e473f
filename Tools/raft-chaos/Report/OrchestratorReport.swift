import RaftCommandLine
import RaftJSON
import RaftSimulator

/// What an orchestrator did and found, for people and for programs.
struct OrchestratorReport: Sendable {
  /// A violation.
  struct Finding: Sendable {
    let round: Int
    let kind: OperationKind
    let what: String
  }

  var operations: [OperationKind: Int] = [:]
  var effects: [String: Int] = [:]
  var acknowledged = 0
  var findings: [Finding] = []
  /// The directory with logs and volumes; `nil` if nothing was kept.
  var kept: String?

  var rounds: Int { self.operations.values.reduce(0, +) }

  /// Adds the rounds of another report.
  mutating func add(_ other: OrchestratorReport) {
    self.operations.merge(other.operations, uniquingKeysWith: +)
    self.effects.merge(other.effects, uniquingKeysWith: +)
    self.acknowledged += other.acknowledged
    self.findings += other.findings
  }

  /// A table and the verdict.
  var text: String {
    var rows = [["operations", ""]]
    rows += OperationKind.allCases.map { ["  \($0)", "\(self.operations[$0] ?? 0)"] }
    rows += self.effects.sorted { $0.key < $1.key }.map { [$0.key, "\($0.value)"] }
    rows.append(["writes acknowledged", "\(self.acknowledged)"])
    let verdict =
      self.findings.isEmpty
      ? "nothing lost, no foreign write, no majority lost, and healthy after each"
      : counted(self.findings.count, "finding")
        + self.findings.map { "\n  round \($0.round), \($0.kind): \($0.what)" }.joined()
    return TextTable.aligned(rows, left: 1) + "\(counted(self.rounds, "round")): \(verdict)\n"
      + (self.kept.map { "logs and volumes are kept in \($0)\n" } ?? "")
  }

  /// One object on one line.
  var json: String {
    let findings = self.findings.map { finding -> JSON in
      [
        "round": .integer(finding.round), "operation": .string(finding.kind.rawValue),
        "what": .string(finding.what),
      ]
    }
    let report: JSON = [
      "rounds": .integer(self.rounds),
      "operations": .counts(OperationKind.allCases.map { ($0.rawValue, self.operations[$0] ?? 0) }),
      "effects": .counts(self.effects.sorted { $0.key < $1.key }),
      "writes_acknowledged": .integer(self.acknowledged),
      "findings": .array(findings), "kept": self.kept.map(JSON.string) ?? .null,
    ]
    return report.text() + "\n"
  }
}
