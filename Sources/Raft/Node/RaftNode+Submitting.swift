extension RaftNode {
  /// The progress of a submitted command.
  public enum WriteProgress: Sendable {
    /// The command is committed at this position; all replicas will apply it.
    case committed(LogID)
    /// The command was applied here, with this response, or it failed; no further report follows.
    case completed(Result<Machine.Response, WriteError>)
  }

  /// Submits a command to be replicated, and returns without waiting.
  ///
  /// If the command is taken, the responder is called first with ``WriteProgress/committed(_:)``,
  /// unless the command fails before that, and then once with ``WriteProgress/completed(_:)``.
  /// Responders are called one after the other, in the order of the log, by a task of the node,
  /// also when the node stops. A slow responder delays the others; if too many calls wait, further
  /// writes fail with ``WriteError/overloaded``.
  ///
  /// Commands of one caller are taken in the order of the calls.
  ///
  /// - Parameters:
  ///   - command: The command.
  ///   - responder: Called with the progress; `nil` if the caller does not need it.
  /// - Throws: ``WriteError/overloaded``, ``WriteError/tooLarge(bytes:limit:)``,
  ///   ``WriteError/invalid(_:)``, ``WriteError/notEncodable(_:)`` or
  ///   ``WriteError/stopped(_:)`` if the command is not taken; all other errors go to the
  ///   responder.
  @inlinable
  public func submit(
    _ command: Machine.Command, responder: (@Sendable (WriteProgress) -> Void)? = nil
  ) throws(WriteError) {
    try self.submit(command, responder: responder, boundTo: nil)
  }

  @inlinable
  func submit(
    _ command: Machine.Command, responder: (@Sendable (WriteProgress) -> Void)?,
    boundTo leadership: LeaderID?
  ) throws(WriteError) {
    let submission = responder.map { Submission<Machine>($0) }
    let token = submission.map { ReplyToken(keeping: $0) } ?? .none
    let rejection = self.propose(
      count: 1, form: submission == nil ? .fireAndForget : .submission, token: token,
      boundTo: leadership
    ) { _ in command }
    guard let rejection else { return }
    if submission != nil { token.takeObject(as: Submission<Machine>.self) }
    throw rejection
  }
}
