import RaftConcurrency
import Testing

@testable import RaftService

@Suite("The messages for a node's events")
struct EventMessageTests {
  @Test("A peer that fails again and again causes a few warnings a minute")
  func flapping() {
    let warnings = Guarded(0)
    let logger = NodeLogger { record in warnings.withLock { $0 += record.level == .warning ? 1 : 0 }
    }
    var messages = EventMessages(of: 1, to: logger)
    for second in 0..<120 {
      for trouble in [PeerTrouble.failing(.remote), nil] {
        messages.take(.trouble(of: 2, trouble), at: .epoch + .seconds(second))
      }
    }
    #expect(warnings.withLock { $0 } == 10)
  }
}
