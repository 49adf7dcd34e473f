import Testing

@testable import RaftSimulator

@Suite("Traces for the specification")
struct ActionRecorderTests {
  private let scenario = Scenario(seed: 2, profile: .disks, steps: 600)

  @Test("A trace has every step with its state, and receives only messages that it has sent")
  func complete() {
    var rows: [[Substring]] = []
    let failure = Simulation(self.scenario).recordActions {
      rows.append($0.split(separator: "\t", omittingEmptySubsequences: false))
    }
    #expect(failure == nil && rows[0] == ["seed 2 --profile disks --steps 600"])
    var sent: Set<Substring> = []
    var steps: Set<Int> = []
    for row in rows.dropFirst(2) {
      if row[3].hasPrefix("[type") { #expect(sent.contains(row[3]), "step \(row[0])") }
      if !row[4].isEmpty, let step = Int(row[0]) { steps.insert(step) }
      sent.formUnion(row[5...])
    }
    #expect(!sent.isEmpty && steps.isSuperset(of: 1...600))
  }

  @Test("A recorded run without checkers is the run that a replay shows")
  func sameRun() throws {
    let (checked, recorded) = (World(self.scenario), World(self.scenario))
    recorded.checkers = nil
    recorded.recorder = ActionRecorder(recorded) { _ in }
    for world in [checked, recorded] { try world.runThroughChaos() }
    #expect(checked.fingerprint.value == recorded.fingerprint.value)
  }
}
