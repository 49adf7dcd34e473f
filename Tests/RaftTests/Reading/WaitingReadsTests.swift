import Testing

@testable import Raft

@Suite("The reads that wait for a leader or the machine")
struct WaitingReadsTests {
  private static let leadership = LeaderID(term: 2, node: 3)

  /// Runs the body with a read that has this deadline, and then fails the read.
  private static func withRead(
    until deadline: Int64, acceptsLease: Bool = false, _ body: (LinearizableRead) -> Void
  ) async {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<ReadPermit, ReadError>, Never>) in
      let read = LinearizableRead(
        options: ReadOptions(ageMax: acceptsLease ? .max : nil, requestsQuorum: true, timeout: 1),
        deadline: Instant(nanoseconds: deadline), reply: continuation)
      body(read)
      read.fail(.witness)
    }
    #expect(result.failure == .witness)
  }

  @Test("There is a deadline while something waits, and it lies ahead")
  func deadlines() async {
    await Self.withRead(until: 10) { read in
      var reads = WaitingReads()
      #expect(reads.deadline == .distantFuture)
      reads.add(read)
      #expect(reads.deadline == read.deadline)
      #expect(reads.takeExpired(at: Instant(nanoseconds: 9), lookingAgain: nil).isEmpty)
      #expect(reads.takeExpired(at: read.deadline, lookingAgain: nil).count == 1)
      #expect(reads.isEmpty && reads.deadline == .distantFuture)

      // A read that is served in time leaves nothing behind.
      reads.grant(
        ReadPermit(barrier: LogID(leader: Self.leadership, index: 4), end: nil), to: [read])
      #expect(reads.takeReady(LogID(leader: Self.leadership, index: 3)).isEmpty)
      #expect(reads.takeReady(LogID(leader: Self.leadership, index: 4)).map(\.reads.count) == [1])
      #expect(reads.deadline == .distantFuture)
    }
  }

  @Test("A leader's reads wait for its machine beyond their time, and are looked at again")
  func leader() async {
    await Self.withRead(until: 10) { read in
      var reads = WaitingReads()
      reads.grant(
        ReadPermit(barrier: LogID(leader: Self.leadership, index: 4), end: nil), to: [read])
      let later = Instant(nanoseconds: 20)
      #expect(reads.takeExpired(at: read.deadline, lookingAgain: later).isEmpty)
      #expect(reads.deadline == later)
      #expect(reads.takeExpired(at: later, lookingAgain: nil).count == 1)
    }
  }

  @Test("A request to a far leader follows another after 2 ms, and serves only the later reads")
  func overlap() async {
    await Self.withRead(until: 1_000_000_000) { read in
      var reads = WaitingReads()
      func ask(at milliseconds: Int64) -> Int? {
        let now = Instant(nanoseconds: milliseconds * 1_000_000)
        _ = reads.takeExpired(at: now, lookingAgain: nil)
        return reads.ask(Self.leadership, at: now)?.reads.count
      }
      reads.add(read)
      #expect(ask(at: 0) == 1)
      for _ in 0..<2 { reads.add(read) }
      reads.path.responded(to: Instant(nanoseconds: -20_000_000), at: Instant(nanoseconds: 0))
      #expect(ask(at: 1) == nil && reads.deadline == Instant(nanoseconds: 2_000_000))
      #expect(ask(at: 2) == 2 && reads.deadline == read.deadline)
      #expect(reads.takeBatch(2)?.reads.count == 2 && reads.takeAll().count == 1)
    }
  }

  @Test("A leader that does not respond is asked again after a pause, and another one at once")
  func pauses() async throws {
    await Self.withRead(until: 100) { read in
      var reads = WaitingReads()
      func ask(_ leadership: LeaderID, at now: Int64) -> WaitingReads.ReadIndexBatch? {
        _ = reads.takeExpired(at: Instant(nanoseconds: now), lookingAgain: nil)
        return reads.ask(leadership, at: Instant(nanoseconds: now))
      }
      reads.add(read)
      guard let first = ask(Self.leadership, at: 1) else {
        Issue.record("nobody is asked")
        return
      }
      #expect(ask(Self.leadership, at: 2) == nil)
      #expect(reads.takeBatch(first.number)?.reads.count == 1)
      reads.repeatLater(first, after: Instant(nanoseconds: 5), unconfirmed: nil)
      #expect(reads.deadline == Instant(nanoseconds: 5))
      #expect(ask(Self.leadership, at: 4) == nil)
      #expect(ask(Self.leadership, at: 5)?.reads.count == 1)
      // The next leader serves the reads of the request in flight, whose response then comes too
      // late.
      let next = ask(LeaderID(term: 3, node: 1), at: 6)
      #expect(next?.reads.count == 1)
      #expect(reads.takeBatch(first.number + 1) == nil)
      #expect(reads.takeAll().count == 1)
      #expect(reads.isEmpty)
    }
  }

  @Test("The lease is enough for a request if it is for all of its reads")
  func lease() async {
    await Self.withRead(until: 10, acceptsLease: true) { slow in
      var reads = WaitingReads()
      reads.add(slow)
      #expect(reads.ask(Self.leadership, at: Instant(nanoseconds: 0))?.request.acceptsLease == true)
      let strict = LinearizableRead(
        options: ReadOptions(ageMax: nil, requestsQuorum: true, timeout: 1),
        deadline: slow.deadline,
        reply: slow.reply)
      reads.add(strict)
      let next = LeaderID(term: 3, node: 1)
      #expect(reads.ask(next, at: Instant(nanoseconds: 0))?.request.acceptsLease == false)
    }
  }
}
