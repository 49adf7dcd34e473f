/// A request that the engine decides on.
///
/// Each kind of request is a type in this directory. It holds the arguments and the caller's
/// continuation, gives the engine its input, and translates the response. `RaftNode` sends it with
/// ``RaftCore/send(_:boundTo:)``.
protocol Request: Sendable {
  /// Gives the request to the engine.
  func begin(in driver: inout EngineDriver)

  /// Translates the engine's response, and passes it to the caller.
  func respond(_ response: Response, in driver: inout EngineDriver)

  /// Notifies the caller that the leadership to which the request was bound has ended.
  func reject(leader: LeaderHint?)

  /// Notifies the caller that the node stopped before the engine responded.
  ///
  /// - Parameter isBegun: Whether the engine got the request, which may then take effect.
  func stop(_ failure: NodeFailure, isBegun: Bool)
}

extension Request {
  /// Only some kinds of requests can be bound to a leadership; the others never get here.
  func reject(leader: LeaderHint?) {
    preconditionFailure("\(self) is never bound to a leadership")
  }
}

/// The continuation of a waiting caller.
typealias Reply<Value, Failure: Error> = UnsafeContinuation<Result<Value, Failure>, Never>

extension RaftCore {
  /// Sends the core a request; if the node has stopped, the caller gets an error.
  ///
  /// - Parameter leadership: The only leadership under which the request may take effect; `nil` for
  ///   any.
  func send(_ request: some Request, boundTo leadership: LeaderID? = nil) {
    if let failure = self.mailbox.post(.request(request, boundTo: leadership)) {
      request.stop(failure, isBegun: false)
    }
  }
}
