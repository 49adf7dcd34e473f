import RaftSockets

/// A request that waits for its response.
final class Exchange {
  typealias Outcome = Result<HTTPResponse, HTTPClientError>

  /// The progress of the request.
  enum Stage {
    case new
    case waiting
    case dialing(ConnectOperation)
    case active(ClientConnection)
    case done
  }

  var request: HTTPRequest
  let address: SocketAddress
  var stage = Stage.new
  /// Whether any of its bytes may have been sent.
  var delivery = HTTPClientError.Delivery.notSent
  var wasSentAgain = false
  private var isCancelled = false
  private var continuation: CheckedContinuation<Outcome, Never>?
  private var timer: (loop: EventLoop, id: TimerID)?

  init(_ request: HTTPRequest, to address: SocketAddress) {
    self.request = request
    self.address = address
  }

  var isDone: Bool {
    if case .done = self.stage { true } else { false }
  }

  /// Stores the continuation and starts the timeout.
  func begin(
    on loop: EventLoop, within limit: Duration, _ continuation: CheckedContinuation<Outcome, Never>
  ) {
    self.continuation = continuation
    guard !self.isCancelled else { return self.fail(.cancelled(.notSent)) }
    let id = loop.schedule(after: limit) { [weak self] in
      guard let self else { return }
      self.timer = nil
      self.fail(.timeout(self.address, self.delivery))
    }
    self.timer = (loop, id)
  }

  func cancel() {
    self.isCancelled = true
    if self.continuation != nil { self.fail(.cancelled(self.delivery)) }
  }

  func succeed(_ response: HTTPResponse) {
    self.finish(.success(response))
  }

  /// Ends without a response; closes the connection in use, since the response may still arrive.
  func fail(_ error: HTTPClientError) {
    let stage = self.stage
    self.finish(.failure(error))
    switch stage {
    case .dialing(let operation): operation.cancel()
    case .active(let connection): connection.abandon()
    case .new, .waiting, .done: break
    }
  }

  private func finish(_ response: Outcome) {
    guard let continuation = self.continuation else { return }
    self.continuation = nil
    self.stage = .done
    if let timer = self.timer { timer.loop.cancel(timer.id) }
    self.timer = nil
    continuation.resume(returning: response)
  }
}
