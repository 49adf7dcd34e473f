import RaftConcurrency
import RaftService
import RaftTesting

/// An application whose one operation uses the options of effects and timers as it is told.
struct Mailroom: ReplicatedState {
  typealias Effect = String
  typealias Cluster = TestCluster<RaftServer<Mailroom>>

  enum Act: ReplicatedOperation {
    struct Failure: Error, Codable {}

    /// Asks for effects that have their texts as names.
    case send(
      [String], queue: String? = nil, concurrency: Int = 2, capacity: Int? = nil,
      attempts: Int? = nil, pause: Int = 1, isRecorded: Bool = true)
    case cancel(String)
    case record(String)
    case repeating(seconds: Int, from: Timestamp? = nil)
    /// It fails if its time in seconds is a multiple of 40.
    case run

    func apply(to room: inout Mailroom, in step: Step<Mailroom>) throws(Failure) {
      switch self {
      case .send(
        let texts, let queue, let concurrency, let capacity, let attempts, let pause, let isRecorded
      ):
        let queue = queue.map { EffectQueue($0, concurrency: concurrency, capacity: capacity) }
        let retries = EffectRetries(
          attempts: attempts, pause: .seconds(pause), pauseMax: .seconds(3600))
        for text in texts {
          if isRecorded {
            step.perform(text, name: text, queue: queue, retries: retries, then: Act.record(text))
          } else {
            step.perform(text, name: text, queue: queue, retries: retries)
          }
        }
      case .cancel(let name): step.cancelEffect(name, keepingCompletion: false)
      case .record(let text):
        let outcome = step.effectOutcome
        room.ends.append("\(text) \(outcome?.attemptCount ?? -1) \(outcome?.failure ?? "ok")")
      case .repeating(let seconds, let first):
        step.schedule(Act.run, every: .seconds(seconds), from: first, id: "run")
      case .run:
        guard let due = step.dueTime, due.nanoseconds % 40_000_000_000 != 0 else { throw Failure() }
        room.runs.append(due)
      }
    }
  }

  /// The attempts that have begun, and how many of them have not returned.
  final class Log: Sendable {
    typealias Attempt = (text: String, id: String, number: Int, time: Instant)

    fileprivate let state = Guarded((attempts: [Attempt](), running: [String]()))

    var attempts: [Attempt] { self.state.withLock { $0.attempts } }
    var texts: [String] { self.attempts.map(\.text) }
    var running: [String] { self.state.withLock { $0.running } }
  }

  struct Down: Error {}

  static let operations: Operations<Mailroom> = ["act": Act.self]
  var ends: [String] = []
  var runs: [Timestamp] = []

  /// Runs a cluster whose handler does what the first letter of an effect says.
  ///
  /// `d` fails, `f` fails twice, `g` gives up, `r` asks for a pause once, `l` always asks for at least 10 s, `s` is
  /// silent, `h` is silent for 100 s and ignores its cancellation, `w` works for a second, and any other succeeds.
  static func run(
    servers: Int = 3, configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    _ body: @Sendable (Cluster, Log) async throws -> Void
  ) async throws {
    let log = Log()
    try await TestCluster.run(Mailroom(), servers: servers, configure: configure) { server in
      let clock = server.node.clock
      try await server.performEffects { text, id, number in
        log.state.withLock {
          $0.attempts.append((text, id, number, clock.now()))
          $0.running.append(text)
        }
        defer {
          log.state.withLock { state in
            _ = state.running.firstIndex(of: text).map { state.running.remove(at: $0) }
          }
        }
        switch text.first {
        case "d": throw Down()
        case "f" where number < 3: throw Down()
        case "g": throw EffectFailure.giveUp("gone")
        case "r" where number == 1: throw EffectFailure.retry(after: .seconds(500), "busy")
        case "l": throw EffectFailure.retry(afterAtLeast: .seconds(10), "busy")
        case "s": await clock.sleep(for: .seconds(1000))
        case "h":
          await Task(executorPreference: clock.taskExecutor) {
            await clock.sleep(for: .seconds(100))
          }.value
        case "w": await clock.sleep(for: .seconds(1))
        default: break
        }
        try Task.checkCancellation()
      }
    } body: {
      try await body($0, log)
    }
  }
}
