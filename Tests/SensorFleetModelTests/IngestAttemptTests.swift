import SensorFleetModel
import Testing

@Suite("Repeated requests to store readings")
struct IngestAttemptTests {
  private static func attempt(_ number: Int, of request: UInt64 = 7) -> IngestAttempt {
    IngestAttempt(tenure: Epoch(3), request: request, number: number)
  }

  @Test("An attempt is rejected after a later one, and only then")
  func order() {
    var seen = RepeatedRequests()
    func takes(_ attempt: IngestAttempt, at seconds: Int = 0) -> Bool {
      seen.take(attempt, at: .seconds(seconds))
    }
    #expect(takes(Self.attempt(1)))
    #expect(takes(Self.attempt(3)))
    #expect(!takes(Self.attempt(1)))
    #expect(!takes(Self.attempt(2)))
    #expect(takes(Self.attempt(3)))
    #expect(takes(Self.attempt(1, of: 8)))
  }

  @Test("A request is remembered for as long as it can be under way, and not for ever")
  func memory() {
    let memory = RepeatedRequests.memory
    for start in [.zero, memory - .seconds(1), memory * 5] {
      var seen = RepeatedRequests()
      func takes(_ attempt: IngestAttempt, at time: Duration) -> Bool {
        seen.take(attempt, at: time)
      }
      #expect(takes(Self.attempt(1, of: 1), at: .zero))
      #expect(takes(Self.attempt(2), at: start))
      #expect(!takes(Self.attempt(1), at: start + memory))
      #expect(takes(Self.attempt(1, of: 2), at: start + memory * 2 + .seconds(2)))
      #expect(takes(Self.attempt(1), at: start + memory * 3 + .seconds(4)))
    }
  }

  @Test("It is read as it was written; anything else is not understood")
  func text() {
    let attempt = IngestAttempt(tenure: Epoch(3), request: .max, number: 2)
    #expect(attempt.description == "3-18446744073709551615-2")
    #expect(IngestAttempt(attempt.description) == attempt)
    for text in ["", "3-7", "3-7-0", "3-7--1", "3-7-1-1", "a-7-1", "3-7-1 "] {
      #expect(IngestAttempt(text) == nil, "\(text)")
    }
  }
}
