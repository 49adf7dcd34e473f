internal import Raft
internal import RaftCodec
internal import RaftSockets

/// Resumes a continuation with the response, or with `timedOut` after a time limit.
final class TimedResponse {
  private var continuation: UnsafeContinuation<Result<WireMessage, LaneFailure>, Never>?
  private let loop: EventLoop
  private var timer: TimerID?
  var exchange: UInt64 = 0
  var giveUp: ((UInt64) -> Void)?

  init(
    _ continuation: UnsafeContinuation<Result<WireMessage, LaneFailure>, Never>,
    within limit: Duration, on loop: EventLoop
  ) {
    self.continuation = continuation
    self.loop = loop
    self.timer = loop.schedule(after: limit) {
      self.timer = nil
      self.giveUp?(self.exchange)
      self.resume(.failure(.failed(.timedOut)))
    }
  }

  func resume(_ result: Result<WireMessage, LaneFailure>) {
    guard let continuation = self.continuation else { return }
    self.continuation = nil
    if let timer = self.timer { self.loop.cancel(timer) }
    self.timer = nil
    continuation.resume(returning: result)
  }
}
