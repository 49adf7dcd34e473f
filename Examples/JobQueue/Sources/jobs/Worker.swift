import RaftHTTP
import RaftService

/// Does one job after another; a job is cancelled if its lease is lost, and waits again if it throws.
func work(for queue: RaftClient<JobQueue>, in results: Results) async throws {
  // The work may compute or block for as long as it likes: the lease is renewed on other threads.
  let thread = try EventLoop.start(named: "work")
  while !Task.isCancelled {
    do {
      let position = try await queue.eventPosition()
      guard let job = try await queue.write(Take()) else {
        for try await _ in queue.events(after: position) { break }
        continue
      }
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask(executorPreference: thread) { try await capitalize(job, in: results) }
        group.addTask {
          while true {
            try await Task.sleep(for: .milliseconds(600))
            try await queue.write(Report(job: job, outcome: .working))
          }
        }
        let result = await group.nextResult()
        group.cancelAll()
        let isDone = (try? result?.get()) != nil
        try await queue.write(Report(job: job, outcome: isDone ? .done : .failed))
        try result?.get()
      }
    } catch {
      print("worker: \(error)")
      try await Task.sleep(for: .milliseconds(500))
    }
  }
}
