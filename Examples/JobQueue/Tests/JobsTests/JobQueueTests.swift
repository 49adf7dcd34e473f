import RaftTesting
import Testing

@testable import jobs

@Suite("The queue of jobs")
struct JobQueueTests {
  @Test("A job goes to another worker when its lease has ended, and then only that one finishes it")
  func leases() async throws {
    try await TestCluster.run(JobQueue()) { cluster in
      let server = try await cluster.follower
      for work in ["w", "again"] { try await server.write(Add(name: "j", work: work)) }
      let first = try #require(try await server.write(Take()))
      #expect(first.work == "w")
      for _ in 0..<3 {
        try await cluster.advance(by: .seconds(1))
        try await server.write(Report(job: first, outcome: .working))
      }
      #expect(try await server.write(Take()) == nil)

      try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(10))
      let second = try #require(try await server.write(Take()))
      #expect(second.token > first.token)
      await #expect(throws: JobQueue.Failure.leaseLost) {
        try await server.write(Report(job: first, outcome: .done))
      }
      try await server.write(Report(job: second, outcome: .done))
      try await cluster.advance(by: .seconds(10))
      #expect(try await server.read(List()).isEmpty)
    }
  }

  @Test("A job that has failed waits behind all others, and wakes the workers")
  func failure() async throws {
    try await TestCluster.run(JobQueue()) { cluster in
      let server = try await cluster.leader
      for name in ["i", "j"] { try await server.write(Add(name: name, work: "")) }
      var events = try await server.events().makeAsyncIterator()
      let job = try #require(try await server.write(Take()))
      try await server.write(Report(job: job, outcome: .failed))
      #expect(
        try await server.read(List()) == [Job(name: "j", work: ""), Job(name: "i", work: "")])
      #expect(try await events.next()?.event == "i")
    }
  }

  @Test("A full queue rejects new jobs")
  func fills() async throws {
    let jobs = (0..<10_000).map { Job(name: "\($0)", work: "") }
    try await TestCluster.run(JobQueue(jobs: jobs), servers: 1) { cluster in
      await #expect(throws: JobQueue.Failure.queueIsFull) {
        try await cluster.leader.write(Add(name: "j", work: ""))
      }
      try await cluster.leader.write(Add(name: "0", work: ""))
    }
  }

  @Test(
    "Names that are no file names, and long texts, are rejected before they get into the log",
    arguments: ["", "..", "a/b", "A", "é", String(repeating: "a", count: 65)])
  func rejects(_ name: String) throws {
    for job in [
      Add(name: name, work: ""), Add(name: "a", work: .init(repeating: " ", count: 1025)),
    ] {
      #expect(throws: ClusterError.self) { try job.validate() }
    }
    try Add(name: "a-1", work: "").validate()
  }
}
