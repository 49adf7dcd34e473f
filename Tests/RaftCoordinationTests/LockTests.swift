import Raft
import TestPace
import Testing

@testable import RaftCoordination

@Suite("Locks and semaphores", .longRun)
struct LockTests {
  @Test("A lock goes on to the next one in the queue, with a greater token")
  func queue() throws {
    var trial = CoordinationFixture()
    let first = try trial.acquire("a")
    let second = try trial.acquire("a")
    let third = try trial.acquire("a")
    let token = try #require(first.token)
    #expect(second.token == nil)
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [first.claim])
    #expect(try trial.apply(.release(name: "a", claim: second.claim)) == .released)
    #expect(try trial.apply(.release(name: "a", claim: first.claim)) == .released)
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [third.claim])
    #expect(try #require(trial.coordination.holders(of: "a").first).token > token)
    #expect(try trial.apply(.release(name: "a", claim: first.claim)) == .lost)
    #expect(try trial.apply(.release(name: "a", claim: third.claim)) == .released)
    #expect(trial.coordination.holders(of: "a").isEmpty)
    #expect(trial.coordination.claimCount == 0)
  }

  @Test("A lease ends at its time, which the holder cannot undo, and any command hands the lock on")
  func expiry() throws {
    var trial = CoordinationFixture()
    let (holder, _) = try trial.acquire("a")
    let renewal = Coordination.Command.renew(name: "a", claim: holder, lease: .seconds(10))
    guard case .holds = try trial.apply(renewal, after: .nanoseconds(9_999_999_999)) else {
      Issue.record("the lease ended early")
      return
    }
    #expect(try trial.apply(renewal, after: .seconds(10)) == .lost)

    let (next, _) = try trial.acquire("a", lease: .seconds(1))
    let (waiting, _) = try trial.acquire("a", lease: .seconds(5))
    try trial.apply(.commit(.init([.put("other", [])])), after: .seconds(1))
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [waiting])
    #expect(try trial.apply(.renew(name: "a", claim: next, lease: .seconds(1))) == .lost)
    // Its lease counts from the grant.
    try trial.apply(.commit(.init([])), after: .seconds(4.5))
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [waiting])
  }

  @Test("A renewal never shortens a lease")
  func lateRenewal() throws {
    var trial = CoordinationFixture()
    let (claim, _) = try trial.acquire("a", lease: .seconds(10))
    try trial.apply(.renew(name: "a", claim: claim, lease: .seconds(1)))
    try trial.apply(.commit(.init([])), after: .seconds(9))
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [claim])
  }

  @Test("A semaphore has as many holders as permits, and all must agree on these")
  func semaphore() throws {
    var trial = CoordinationFixture()
    let claims = try (0..<5).map { _ in try trial.acquire("s", permits: 3).claim }
    #expect(trial.coordination.holders(of: "s").map(\.claim) == Array(claims[..<3]))
    let other = Coordination.Acquisition("s", permits: 4, lease: .seconds(1))
    #expect(try trial.apply(.acquire(other)) == .refused(.otherPermits))
    try trial.apply(.release(name: "s", claim: claims[1]))
    #expect(trial.coordination.holders(of: "s").map(\.claim) == [claims[0], claims[2], claims[3]])
    #expect(try trial.acquire("s", permits: 4, after: .seconds(60)).token != nil)
  }

  @Test("What no lock accepts is rejected, and leaves nothing behind")
  func rejections() throws {
    var trial = CoordinationFixture()
    func rejection(
      _ name: String = "b", permits: Int = 1, lease: Duration = .seconds(1), isQueued: Bool = true
    ) throws -> Coordination.Response {
      try trial.apply(
        .acquire(.init(name, permits: permits, lease: lease, isQueued: isQueued)))
    }
    #expect(try rejection("") == .refused(.nameOutOfRange))
    #expect(try rejection(String(repeating: "x", count: 1025)) == .refused(.nameOutOfRange))
    #expect(try rejection(permits: 0) == .refused(.otherPermits))
    #expect(try rejection(lease: .seconds(-1)) == .refused(.leaseOutOfRange))
    #expect(try rejection(lease: .seconds(Int64.max)) == .refused(.leaseOutOfRange))
    #expect(trial.coordination.claimCount == 0)
    _ = try trial.acquire("b", lease: .seconds(60))
    #expect(try rejection(isQueued: false) == .refused(.held))
    for _ in 1..<1024 { _ = try trial.acquire("b", lease: .seconds(60)) }
    #expect(try rejection() == .refused(.crowded))
    #expect(trial.coordination.claimCount == 1024)
  }

  @Test("Clocks that jump back, or to the end of time, end no lease early and stop no server")
  func jumps() throws {
    var trial = CoordinationFixture()
    let (claim, token) = try trial.acquire("a")
    trial.now = 0
    #expect(try trial.acquire("a").token == nil)
    #expect(trial.coordination.holders(of: "a").map(\.claim) == [claim])
    trial.now = .max
    let last = try trial.acquire("b")
    #expect(try #require(last.token) > (try #require(token)))
    #expect(try trial.apply(.renew(name: "a", claim: claim, lease: .seconds(1))) == .lost)
    #expect(trial.coordination.holders(of: "a").isEmpty)
  }

  @Test("Thousands of leases that end at once cost each command a few, and delay no lock")
  func manyEnds() throws {
    var trial = CoordinationFixture()
    let total = TestDepth.count(20_000, sample: 2000)
    let (last, early, other) = ("\(total - 1)", "\(total * 8 / 9)", "\(total * 17 / 18)")
    for number in 0..<total { _ = try trial.acquire("\(number)", lease: .seconds(1)) }
    let (waiting, _) = try trial.acquire(last, lease: .seconds(60))
    var count = trial.coordination.claimCount
    #expect(count == total + 1)
    // A lock that nobody has looked at for long is free at once for one who asks.
    #expect(try trial.acquire(early, lease: .seconds(60), after: .seconds(5)).token != nil)
    let response = try trial.apply(.renew(name: last, claim: waiting, lease: .seconds(60)))
    guard case .holds = response else {
      Issue.record("the lock is not handed on: \(response)")
      return
    }
    #expect(trial.coordination.holders(of: other).isEmpty)
    var commands = 0
    while count > 2, commands < total / 50 {
      try trial.apply(.commit(.init([])))
      #expect(count - trial.coordination.claimCount <= 200)
      count = trial.coordination.claimCount
      commands += 1
    }
    #expect(count == 2)
  }
}
