import RaftService
import TestNodes
import Testing

@Suite("Deadlines, backoffs and the causes of errors")
struct RetryRuleTests {
  @Test("A deadline allows pauses until its end, and only ever grows")
  func deadline() async {
    let clock = ManualClock()
    let deadline = clock.deadline(in: .seconds(2))
    #expect(await deadline.pause(for: .seconds(1)))
    #expect(deadline.allowing(.seconds(1)).remaining == .seconds(2))
    clock.advance(by: .seconds(2))
    #expect(await !deadline.pause(for: .zero))
    #expect(deadline.isOver && deadline.allowing(.seconds(1)).remaining == .seconds(1))
  }

  @Test("A backoff stays at its limit until it is reset")
  func backoff() {
    var backoff = Backoff(from: .seconds(1), upTo: .seconds(5))
    let delays = (0..<200).map { _ in backoff.next().components.seconds }
    #expect(delays == [1, 2, 4] + repeatElement(5, count: 197))
    backoff.reset()
    #expect(backoff.next() == .seconds(1))
  }

  @Test(
    "A cause travels with its error, and is read from the text of release 0.4.0",
    arguments: [
      ("timeout: no leader confirmed that this server is current", ClusterError.Cause.noLeader),
      ("the request came too late, or the server has restarted", .tooLate),
      ("timeout: the query did not end within 1.5 seconds", .slowQuery),
    ])
  func cause(text: String, cause: ClusterError.Cause) throws {
    #expect(ClusterError(.unavailable, text).cause == cause)
    let (plain, stated) = (
      ClusterError(.unavailable, "a"), ClusterError(.unavailable, "a", cause: cause)
    )
    #expect(try [UInt8](encoding: stated).decoded(as: ClusterError.self).cause == cause)
    #expect(plain.cause == nil && plain == stated)
  }
}
