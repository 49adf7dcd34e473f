extension Engine {
  /// Responds once all writes submitted so far are durable.
  mutating func respondWhenFlushed(_ requestID: RequestID, _ response: Response) {
    self.respond(requestID, response, afterWrite: self.io.submitted)
  }

  /// Responds to a leader once this node's vote is durable, and its log through `proven`; if both
  /// already are, later writes do not delay the response.
  mutating func respondToLeader(
    _ requestID: RequestID, _ outcome: consuming AppendOutcome, relyingOn proven: LogID?
  ) {
    let isDurable = proven.nextIndex <= self.io.durable.nextIndex
    self.respond(
      requestID, .append(outcome), afterWrite: isDurable ? self.voteWrite : self.io.submitted)
  }

  private mutating func respond(
    _ requestID: RequestID, _ response: consuming Response, afterWrite sequence: UInt64
  ) {
    if self.io.flushed < sequence {
      self.instructions.hold(
        .respond(requestID, response), untilFlushed: sequence, under: self.vote)
    } else {
      self.instructions.append(.respond(requestID, response))
    }
  }

  mutating func respond(_ requestID: RequestID, _ response: Response) {
    self.instructions.append(.respond(requestID, response))
  }
}
