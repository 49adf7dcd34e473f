import RaftConcurrency
import RaftPlatform
import TestPace
import Testing

/// Two connected sockets, and a queue that can watch them.
private final class Harness {
  var queue = raft_queue()
  let near: Int32
  let far: Int32

  init() throws {
    try #require(raft_open_queue(&self.queue) == 0)
    var ends: [Int32] = [-1, -1]
    try #require(socketpair(AF_UNIX, Int32(RAFT_STREAM), 0, &ends) == 0)
    (self.near, self.far) = (ends[0], ends[1])
  }

  deinit {
    close(self.near)
    close(self.far)
    raft_close_queue(self.queue)
  }

  func watch(for interest: Int32, named name: UInt64) {
    #expect(raft_watch(self.queue, self.near, UInt32(interest), name) == 0)
  }

  /// What is reported within this time, by name.
  func reports(within milliseconds: Int32 = 0) -> [UInt64: UInt32] {
    withUnsafeTemporaryAllocation(of: raft_event.self, capacity: 8) { events in
      let count = raft_wait(self.queue, events.baseAddress, 8, milliseconds)
      precondition(count >= 0, "errno \(errno)")
      var reports: [UInt64: UInt32] = [:]
      for index in 0..<Int(count) {
        guard let event = events.baseAddress.map({ $0 + index }) else { continue }
        reports[raft_event_name(event), default: 0] |= raft_event_readiness(event)
      }
      return reports
    }
  }
}

@Suite("Readiness of descriptors")
struct ReadinessTests {
  private static let long: Int32 = 10_000

  @Test("A descriptor is reported under its name, for as long as it is ready")
  func levels() throws {
    let fixture = try Harness()
    fixture.watch(for: Int32(POLLIN), named: 7 << 32 | 1)
    #expect(fixture.reports() == [:])
    var byte: UInt8 = 1
    #expect(write(fixture.far, &byte, 1) == 1)
    #expect(fixture.reports(within: Self.long) == [7 << 32 | 1: UInt32(POLLIN)])
    #expect(fixture.reports(within: Self.long) == [7 << 32 | 1: UInt32(POLLIN)])
    #expect(read(fixture.near, &byte, 1) == 1)
    #expect(fixture.reports() == [:])
  }

  @Test("Interest can change, and with it the name")
  func changes() throws {
    let fixture = try Harness()
    fixture.watch(for: Int32(POLLIN), named: 1)
    var byte: UInt8 = 1
    #expect(write(fixture.far, &byte, 1) == 1)
    #expect(raft_change_watch(fixture.queue, fixture.near, UInt32(POLLIN | POLLOUT), 2) == 0)
    #expect(fixture.reports(within: Self.long) == [2: UInt32(POLLIN | POLLOUT)])
    #expect(raft_change_watch(fixture.queue, fixture.near, UInt32(POLLOUT), 3) == 0)
    #expect(try #require(fixture.reports(within: Self.long)[3]) & UInt32(POLLOUT) != 0)
    #expect(raft_change_watch(fixture.queue, fixture.near, 0, 4) == 0)
    // Bytes that nobody asks for may be reported once.
    _ = fixture.reports()
    #expect(fixture.reports() == [:])
    #expect(raft_change_watch(fixture.queue, fixture.near, UInt32(POLLIN), 5) == 0)
    #expect(fixture.reports(within: Self.long) == [5: UInt32(POLLIN)])
    raft_end_watch(fixture.queue, fixture.near)
    #expect(fixture.reports() == [:])
  }

  @Test("The end of the other side is readable")
  func end() throws {
    let fixture = try Harness()
    fixture.watch(for: Int32(POLLIN), named: 1)
    #expect(shutdown(fixture.far, Int32(SHUT_WR)) == 0)
    #expect(try #require(fixture.reports(within: Self.long)[1]) & UInt32(POLLIN) != 0)
    var byte: UInt8 = 1
    #expect(read(fixture.near, &byte, 1) == 0)
  }

  @Test("Any thread can wake the queue, once for any number of calls, also before the wait")
  func wake() async throws {
    let fixture = try Harness()
    let queue = fixture.queue
    raft_wake(queue)
    raft_wake(queue)
    #expect(fixture.reports(within: Self.long) == [RAFT_WAKE_NAME: UInt32(POLLIN)])
    #expect(fixture.reports() == [:])
    let thread = try SystemThread.start(named: "waker") { raft_wake(queue) }
    #expect(fixture.reports(within: Self.long) == [RAFT_WAKE_NAME: UInt32(POLLIN)])
    thread.join()
  }

  @Test("A wait ends with its time, not before")
  func limit() throws {
    let fixture = try Harness()
    let start = raft_monotonic_time()
    #expect(fixture.reports(within: 20) == [:])
    #expect(raft_monotonic_time() - start >= 20_000_000)
  }

  @Test("A closed descriptor cannot be watched")
  func rejection() throws {
    let fixture = try Harness()
    #expect(raft_watch(fixture.queue, -1, UInt32(POLLIN), 1) == -1)
    #expect(errno == EBADF)
  }
}
