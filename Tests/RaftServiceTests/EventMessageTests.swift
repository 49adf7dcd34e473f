import RaftConcurrency
import Testing

@testable import RaftService

@Suite("The messages for a node's events")
struct EventMessageTests {
  @Test("A peer that fails again and again causes a few warnings a minute")
  func flapping() {
    let levels = Guarded<[NodeLogger.Level]>([])
    let logger = NodeLogger { record in
      if record.level != .debug { levels.withLock { $0.append(record.level) } }
    }
    var messages = EventMessages(of: 1, to: logger)
    for second in 0..<120 {
      for trouble in [PeerTrouble.failing(.remote), nil] {
        messages.take(.trouble(of: 2, trouble), at: .epoch + .seconds(second))
      }
    }
    #expect(levels.withLock { $0.count { $0 == .warning } == 10 && $0.last == .warning })
  }

  @Test("A rejection gives one warning, with its reason, also about a peer that is failing already")
  func rejection() {
    let reasons = Guarded<[String?]>([])
    let logger = NodeLogger(level: .warning) { record in
      reasons.withLock { $0.append(record.fields["reason"]) }
    }
    var messages = EventMessages(of: 1, to: logger)
    let changes: [NodeEvent.Change] = [
      .replicationRejected(by: 2, reason: "it is busy"), .trouble(of: 2, .failing(.remote)),
      .replicationRejected(by: 2, reason: "its disk is full"),
    ]
    for change in changes { messages.take(change, at: .epoch) }
    #expect(reasons.withLock { $0 } == ["it is busy", "its disk is full"])
  }
}
