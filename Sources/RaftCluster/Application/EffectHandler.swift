import Raft
import RaftConcurrency

/// The application's handler for side effects, with the settings for running it.
struct EffectHandler: Sendable {
  /// Performs an encoded effect, and returns the value for its completion, if any.
  typealias Call =
    @Sendable ([UInt8], _ id: String, _ attempt: Int) async throws -> (any Encodable & Sendable)?

  /// The size limit of a handler's encoded value; a quarter of an entry's limit applies if that is
  /// less.
  static let valueBytesMax: Int = 64 << 10

  let timeout: Duration
  /// The threads on which the handler runs; `nil` to use the clock's executor, as in tests.
  let threads: HandlerThreads?
  /// Whether the handler may return values, whose reports release 0.6.0 cannot read.
  let returnsValues: Bool
  let call: Call
}

extension ApplicationRunner {
  /// Runs the handler for one attempt, and returns the report of its outcome.
  ///
  /// After a timeout or a cancellation, it returns without waiting for the handler.
  ///
  /// - Parameter onReturn: Is called once the handler has returned, or is certain not to be called.
  ///   If the handler succeeded after its timeout, it receives a second report, of that success.
  func run(
    _ attempt: Attempts.Attempt, of application: ApplicationService, _ handler: EffectHandler,
    onReturn: @escaping @Sendable (EffectReport?) -> Void
  ) async -> EffectReport {
    let result = attempt.result
    let number = attempt.effect.failures + 1
    let executor: AttemptExecutor? = handler.threads.map(AttemptExecutor.init)
    let task = Task(executorPreference: executor ?? self.node.clock.taskExecutor) {
      // The effect may have been cancelled, or the leadership lost, while the task waited for a thread.
      guard result.current == nil else { return onReturn(nil) }
      executor?.begin()
      let value: (any Encodable & Sendable)?
      do {
        value = try await handler.call(
          attempt.effect.bytes, application.id(of: attempt.stamp), Int(number))
      } catch {
        let failure = error as? EffectFailure
        result.fulfill(
          .failure(failure ?? EffectFailure(description: "\(error)", sequel: .usualPause)))
        return onReturn(nil)
      }
      let bytes: [UInt8]? = self.encode(value, of: attempt, in: application)
      result.fulfill(.success(value: bytes))
      onReturn(result.current == .timeout ? EffectReport(attempt.stamp, value: bytes) : nil)
    }
    var rest: Duration = handler.timeout
    while await result.value(within: rest, on: self.node.clock) == nil {
      guard !Task.isCancelled, let used = executor?.usedTime, used < handler.timeout else {
        result.fulfill(.timeout)
        break
      }
      // The attempt's clock may stop just short of the timeout, so wait at least a tick to avoid
      // spinning.
      rest = max(handler.timeout - used, Outbox.tick)
    }
    var failure = EffectFailure(
      description: "the handler took more than \(handler.timeout)", sequel: .usualPause)
    switch result.current {
    case .success(let value): return EffectReport(attempt.stamp, value: value)
    case .failure(let thrown): failure = thrown
    case .timeout, .cancelled, nil: task.cancel()
    }
    let chosen: Duration? = failure.pause(insteadOf: attempt.effect.pause(isInterruption: false))
    let givesUp: Bool = failure.sequel == .givingUp
    var hasVerdict = attempt.effect.options != nil
    // Release 0.5.0 cannot read a verdict. While a member runs it, report an ordinary failure.
    if !hasVerdict, chosen != nil || givesUp {
      hasVerdict = await self.forwarding.versions.members(preventing: .effectOptions).isEmpty
    }
    let pause = chosen.flatMap { min(max($0, .milliseconds(10)), .intervalMax).asInterval }
    return EffectReport(
      attempt.stamp, failure: String(failure.description.unicodeScalars.prefix(200)),
      verdict: hasVerdict
        ? .init(attempt: number, pause: pause ?? 0, givesUp: givesUp) : nil)
  }

  /// Encodes the value that a handler returned; `nil` if there is none, or no completion to use it.
  ///
  /// A value that is too large or fails to encode is dropped, with an error in the log output. The
  /// effect has still succeeded, and must not be repeated.
  private func encode(
    _ value: (any Encodable & Sendable)?, of attempt: Attempts.Attempt,
    in application: ApplicationService
  ) -> [UInt8]? {
    guard let value, attempt.effect.options?.completion != nil else { return nil }
    var writer = PayloadWriter()
    writer.checksFields = true
    writer.encode(value)
    let bytesMax: Int = min(EffectHandler.valueBytesMax, self.node.entryBytesMax / 4)
    let excess: String? = writer.bytes.count > bytesMax ? "it has over \(bytesMax) bytes" : nil
    guard let reason = writer.rejection ?? excess else { return writer.bytes }
    let id: String = application.id(of: attempt.stamp)
    var fields: [String: Any] = ["id": id, "reason": reason]
    fields["queue"] = attempt.effect.options?.queue
    application.log(.error, "value of an effect dropped", fields, item: id)
    application.mistakes.note("the value of the effect \(id) was dropped: \(reason)")
    return nil
  }
}
