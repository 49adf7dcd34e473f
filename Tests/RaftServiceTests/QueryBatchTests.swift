import RaftConcurrency
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("When the reply to a batch of queries leaves, and what it has")
struct QueryBatchTests {
  private static let failure: QueryBatch.Outcome = .failure(ClusterError(.unavailable, "no"))

  /// A batch of queries whose names are their positions.
  private func batch(of count: Int) throws -> QueryBatch {
    let entry: ListedOperation = try #require(Noticeboard.operations.byName["find"])
    let queries: [ListedQuery] = (0..<count).map {
      ListedQuery(operation: Noticeboard.Find(name: "\($0)"), entry: entry, readsResultBack: false)
    }
    return QueryBatch(queries, timeSlice: nil)
  }

  private func name(of query: ListedQuery?) -> String? {
    (query?.operation as? Noticeboard.Find)?.name
  }

  private func results(of batch: QueryBatch) throws -> QueryBatch.Results {
    try #require(batch.results.current).get()
  }

  @Test("Each query has its outcome, and one that fails stops no other")
  func whole() throws {
    let batch: QueryBatch = try self.batch(of: 3)
    #expect(self.name(of: batch.begin()) == "0")
    #expect(self.name(of: batch.advance(after: .success([0]))) == "1")
    #expect(self.name(of: batch.advance(after: Self.failure)) == "2")
    #expect(!batch.hasReplied)
    #expect(batch.advance(after: .success([2])) == nil)
    #expect(try self.results(of: batch).first == [.success([0]), Self.failure, .success([2])])
    #expect(try self.results(of: batch).held == nil)
    #expect(batch.begin() == nil)
  }

  @Test("After the time slice, the running query goes on, and no other begins")
  func slow() throws {
    let batch: QueryBatch = try self.batch(of: 3)
    _ = batch.begin()
    _ = batch.advance(after: .success([0]))
    batch.endTimeSlice()
    let results: QueryBatch.Results = try self.results(of: batch)
    #expect(results.first == [.success([0])])
    #expect(try #require(results.held).current == nil)
    // A database repeats a query that its writer has interrupted.
    #expect(self.name(of: batch.begin()) == "1")
    #expect(batch.advance(after: .success([1])) == nil)
    #expect(results.held?.current == .success([1]))
  }

  @Test("A long result is held, and ends the batch")
  func long() throws {
    let batch: QueryBatch = try self.batch(of: 3)
    let long: [UInt8] = Array(repeating: 1, count: ClientBatch.bytesMax + 1)
    _ = batch.begin()
    _ = batch.advance(after: .success([0]))
    #expect(batch.advance(after: .success(long)) == nil)
    #expect(try self.results(of: batch).first == [.success([0])])
    #expect(try self.results(of: batch).held?.current == .success(long))
  }

  @Test("No query begins whose result might not fit into the reply")
  func full() throws {
    let batch: QueryBatch = try self.batch(of: ClientBatch.countMax)
    let longest: [UInt8] = Array(repeating: 1, count: ClientBatch.bytesMax)
    var next: ListedQuery? = batch.begin()
    while next != nil { next = batch.advance(after: .success(longest)) }
    let count: Int = HeldResponses.replyBytesMax / ClientBatch.bytesMax
    #expect(try self.results(of: batch).first.count == count)
    #expect(try self.results(of: batch).held == nil)
  }

  @Test("An error before the first query is that of the call, and a later one that of its query")
  func ended() throws {
    let unstarted: QueryBatch = try self.batch(of: 2)
    unstarted.endTimeSlice()
    #expect(!unstarted.hasReplied)
    unstarted.end(with: Self.failure)
    #expect(throws: ClusterError.self) { try self.results(of: unstarted) }
    #expect(unstarted.begin() == nil)

    let started: QueryBatch = try self.batch(of: 2)
    _ = started.begin()
    started.end(with: Self.failure)
    // The thread of a query that has timed out may still deliver a result.
    #expect(started.advance(after: .success([0])) == nil)
    #expect(try self.results(of: started).first == [Self.failure])
  }
}
