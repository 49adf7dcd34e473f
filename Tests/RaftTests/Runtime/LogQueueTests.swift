import Testing

@testable import Raft

@Suite("The write queue of the disk stores")
struct LogQueueTests {
  private static func entries(from first: LogIndex) -> LogOperation {
    let run = EntryRun(
      leader: LeaderID(term: 1, node: 1), first: first, count: 5, byteCount: 0, kind: .command,
      timestamp: .epoch)
    return .entries(EntrySlice(EntryChunk(emptyPayloads: run)))
  }

  @Test("Entries that replace a batch in flight stay cached until they are durable themselves")
  func replacedInFlight() throws {
    var queue = LogQueue()
    queue.serve(purged: nil, last: nil)
    #expect(try queue.add(Self.entries(from: 0), completion: nil) == true)
    #expect(queue.takeBatch()?.operations.count == 1)
    let (purged, kept) = (LogID(term: 1, node: 1, index: 0), LogID(term: 1, node: 1, index: 2))
    for write in [.purge(through: purged), .truncate(after: kept), Self.entries(from: 3)] {
      #expect(try queue.add(write, completion: nil) == false)
    }
    #expect(queue.markDurable(cacheSize: 0) == 1...2)
    #expect(queue.cache.lastUncached(from: 1, through: 9) == 2)
    #expect(queue.takeBatch()?.operations.count == 3)
    #expect(queue.markDurable(cacheSize: 0) == 3...7)
    #expect(queue.cache.lastUncached(from: 1, through: 9) == 7)
  }
}
