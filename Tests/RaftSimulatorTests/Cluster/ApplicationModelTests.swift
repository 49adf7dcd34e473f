import Raft
import RaftCluster
import Testing

@testable import RaftSimulator

@Suite("The model of timers, side effects and events")
struct ApplicationModelTests {
  private static let start = Timestamp(nanoseconds: 1 << 60)

  private let world: NodeWorld
  private let model: ApplicationModel
  /// The pending timers without an ID, in the order in which they were set.
  private var timers: [(command: SimulatedCommand, due: Timestamp)] = []
  private var effects: [UInt64] = []

  /// Commits a hundred commands at the same time.
  init() throws {
    let scenario = Scenario(seed: 3, kind: .cluster)
    self.world = NodeWorld(
      executor: SimulatedExecutor(seed: 3), trace: NodeTrace(nil), scenario: scenario,
      profile: NodeProfile(), guests: nil)
    self.model = try #require(self.world.application)
    for value: UInt64 in 1...100 {
      let command = SimulatedCommand(value: value, key: 0, expected: nil)
      self.model.noteCommitted(command, at: Self.start)
      for action in self.model.actions(of: command, at: Self.start) {
        if case .schedule(let timer, let due, nil) = action { self.timers.append((timer, due)) }
        if case .perform(let effect) = action { self.effects.append(effect) }
      }
    }
  }

  private func finds(_ words: String) -> Bool {
    self.world.violation?.evidence.contains(words) == true
  }

  @Test("A timer is early")
  func early() {
    self.model.noteCommitted(self.timers[0].command, at: .epoch)
    #expect(self.finds("but is due at"))
  }

  @Test("A timer passes another")
  func passing() throws {
    let last = try #require(self.timers.max { $0.due < $1.due })
    self.model.noteCommitted(last.command, at: last.due)
    #expect(self.finds("which is due first"))
  }

  @Test("A side effect is not committed")
  func uncommitted() {
    self.model.noteAttempt(of: 1 << 50, id: "a")
    #expect(self.finds("is not committed"))
  }

  @Test("Two side effects have one ID")
  func sharedID() {
    for _ in 1...2 { self.model.noteAttempt(of: self.effects[0], id: "a") }
    #expect(self.world.violation == nil)
    self.model.noteAttempt(of: self.effects[1], id: "a")
    #expect(self.finds("have the ID a"))
  }

  @Test("An event comes twice")
  func duplicate() throws {
    let position = try #require(EventPosition("1-1"))
    self.model.noteDelivered(self.model.events[0], at: position, after: 0)
    #expect(self.world.violation == nil)
    self.model.noteDelivered(self.model.events[0], at: position, after: 1)
    #expect(self.finds("a subscriber gets"))
  }
}
