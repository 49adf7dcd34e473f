import RaftCommandLine
import RaftConcurrency
import RaftService

/// What a silent receiver, and many queues, cost the other effects of a server.
struct EffectsBench: Sendable {
  private struct Outbox: ReplicatedState {
    /// Whether its receiver is silent.
    typealias Effect = Bool

    static let operations: Operations<Outbox> = ["ask": Ask.self]
  }

  private struct Ask: ReplicatedOperation {
    let numbers: Range<Int>
    /// `nil` for the queue of the silent receiver.
    let queueCount: Int?

    func apply(to outbox: inout Outbox, in step: Step<Outbox>) {
      for number in self.numbers {
        step.perform(
          self.queueCount == nil, queue: self.queueCount.map { "\(number % $0)" } ?? "silent")
      }
    }
  }

  static let help = Help(
    summary: "Measures the effects of a server beside a silent receiver, and with many queues.",
    options: [Help.Option("rounds", "N", "Report the medians of N alternating runs. Default: 3.")],
    text: """
      Each run asks a new durable server with default options for all effects, and then times their
      handlers. The first two rows have 10,000 effects in 100 queues, whose handlers take 5 ms. The
      other two have one effect in each queue, whose handler returns at once.
      """, examples: ["raft-bench effects"])

  private let rounds: Int

  init(_ arguments: Arguments) throws {
    self.rounds = try arguments.number("rounds", in: 1...100) ?? 3
  }

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let rows: [(name: String, count: Int, queues: Int, silent: Int, work: Duration?)] = [
      ("alone", 10_000, 100, 0, .milliseconds(5)),
      ("beside 10,000 for a silent receiver", 10_000, 100, 10_000, .milliseconds(5)),
      ("10,000 queues", 10_000, 10_000, 0, nil), ("100,000 queues", 100_000, 100_000, 0, nil),
    ]
    var rates: [[Double]] = rows.map { _ in [] }
    for _ in 0..<self.rounds {
      for (index, row) in rows.enumerated() {
        let directory = try TemporaryDirectory(prefix: "raft-bench-")
        defer { directory.remove() }
        guard stop.current == nil else { throw Failure(.failed, "the benchmark was stopped") }
        do {
          rates[index].append(
            try await Self.rate(
              of: row.count, in: row.queues, beside: row.silent, row.work, directory.path))
        } catch {
          throw Failure(.failed, "\(error)")
        }
      }
    }
    let cells = zip(rows, rates).map { [$0.name, "\(Int($1.sorted()[$1.count / 2]))"] }
    return Report(output: TextTable.aligned([["effects", "a second"]] + cells, left: 1))
  }

  private static func rate(
    of count: Int, in queueCount: Int, beside silentCount: Int, _ work: Duration?,
    _ directory: String
  ) async throws -> Double {
    let address = "127.0.0.1:24690"
    let server = try await RaftServer(Outbox(), at: address, in: directory, peers: [address]) {
      ($0.logger, $0.drainTimeout) = (NodeLogger { _ in }, .milliseconds(100))
    }
    let (left, done, rate) = (Guarded(count), Promise<Void>(), Guarded(0.0))
    try await server.run {
      for (count, queueCount) in [(silentCount, nil), (count, queueCount)] {
        for start in stride(from: 0, to: count, by: 1000) {
          try await server.write(Ask(numbers: start..<start + 1000, queueCount: queueCount))
        }
      }
      let start = ContinuousClock.now
      _ = await done.race {
        try? await server.performEffects { isSilent, _ in
          if let pause = isSilent ? .seconds(3600) : work {
            await server.node.clock.sleep(for: pause)
          }
          try Task.checkCancellation()
          left.withLock { left in
            left -= 1
            if left == 0 { done.fulfill(()) }
          }
        }
      }
      rate.withLock { $0 = Double(count) / (start.duration(to: .now) / .seconds(1)) }
    }
    return rate.withLock { $0 }
  }
}
