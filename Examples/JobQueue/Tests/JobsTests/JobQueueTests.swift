import RaftService
import RaftStoreTesting
import Testing

@testable import jobs

@Suite("The queue of jobs")
struct JobQueueTests {
  private static let suite = StateMachineSuite(
    makingMachine: { JobQueue() },
    makingCommand: { number in
      switch number % 5 {
      case 0: .add(name: "\(number / 10)", work: "")
      case 1: .take(worker: "\(number % 3)", milliseconds: UInt64(number % 3))
      case 2: .renew(name: "\(number / 10)", token: UInt64(number - 1), milliseconds: .max)
      case 3: .giveBack(name: "\(number / 20)", token: UInt64(number - 2))
      default: .finish(name: "\(number / 20)", token: UInt64(number - 3))
      }
    },
    observing: { $0.jobs })

  @Test("It keeps the contract of state machines", arguments: Self.suite.cases)
  func conforms(_ rule: StateMachineCase) async throws {
    try await rule.run()
  }

  /// A queue, and a clock in milliseconds; the token of a lease is the number of the command.
  private struct Trial {
    var queue = JobQueue()
    var index: UInt64 = 0

    mutating func apply(_ command: JobQueue.Command, at time: UInt64 = 0) -> JobQueue.Response {
      self.index += 1
      return self.queue.apply(
        command,
        in: ApplyContext(
          logID: LogID(term: 1, node: 1, index: LogIndex(self.index)),
          timestamp: Timestamp(nanoseconds: time * 1_000_000)))
    }
  }

  @Test("A job goes to another worker when its lease has ended, and then only that one finishes it")
  func leases() {
    var trial = Trial()
    #expect(trial.apply(.add(name: "j", work: "w")) == .done)
    #expect(trial.apply(.add(name: "j", work: "again")) == .done)
    #expect(
      trial.apply(.take(worker: "a", milliseconds: 10))
        == .leased(job: .init(name: "j", work: "w", token: 3)))
    #expect(trial.apply(.take(worker: "b", milliseconds: 10), at: 9) == .empty)
    #expect(trial.apply(.renew(name: "j", token: 3, milliseconds: 10), at: 9) == .done)
    #expect(trial.apply(.take(worker: "b", milliseconds: 10), at: 18) == .empty)
    #expect(
      trial.apply(.take(worker: "b", milliseconds: 10), at: 19)
        == .leased(job: .init(name: "j", work: "w", token: 7)))
    #expect(trial.apply(.renew(name: "j", token: 3, milliseconds: 10), at: 19) == .leaseLost)
    #expect(trial.apply(.finish(name: "j", token: 3), at: 19) == .leaseLost)
    #expect(trial.apply(.finish(name: "j", token: 7), at: 50) == .done)
    #expect(trial.queue.jobs.isEmpty)
  }

  @Test("A worker that asks again gets its job again, and the former token is void")
  func repeats() {
    var trial = Trial()
    _ = trial.apply(.add(name: "i", work: ""))
    _ = trial.apply(.add(name: "j", work: ""))
    for token in [3, 4] as [UInt64] {
      #expect(
        trial.apply(.take(worker: "a", milliseconds: 10))
          == .leased(job: .init(name: "i", work: "", token: token)))
    }
    #expect(trial.apply(.finish(name: "i", token: 3)) == .leaseLost)
  }

  @Test("A job that is given back waits behind all others")
  func givesBack() {
    var trial = Trial()
    _ = trial.apply(.add(name: "i", work: ""))
    _ = trial.apply(.add(name: "j", work: ""))
    _ = trial.apply(.take(worker: "a", milliseconds: 10))
    #expect(trial.apply(.giveBack(name: "i", token: 3)) == .done)
    #expect(trial.apply(.giveBack(name: "i", token: 3)) == .leaseLost)
    #expect(trial.queue.jobs.map(\.name) == ["j", "i"])
    #expect(trial.queue.jobs.allSatisfy { $0.lease == nil })
  }

  @Test("A full queue rejects jobs")
  func fills() {
    let jobs = (0..<JobQueue.jobsMax).map { JobQueue.Job(name: "\($0)", work: "") }
    var trial = Trial(queue: JobQueue(jobs: jobs))
    #expect(trial.apply(.add(name: "j", work: "")) == .full)
    #expect(trial.apply(.add(name: "0", work: "")) == .done)
    #expect(trial.queue.jobs.count == JobQueue.jobsMax)
  }
}
