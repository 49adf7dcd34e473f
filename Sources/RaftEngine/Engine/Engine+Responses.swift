extension Engine {
  /// Responds once all writes submitted so far are durable.
  mutating func respondWhenFlushed(_ ticket: Ticket, _ response: Response) {
    self.respond(ticket, response, afterWrite: self.io.submitted)
  }

  /// Responds to a leader once this node's vote is durable, and its log through `proven`; if both
  /// already are, later writes do not delay the response.
  mutating func respondToLeader(
    _ ticket: Ticket, _ outcome: consuming AppendOutcome, relyingOn proven: LogID?
  ) {
    let isDurable = proven.nextIndex <= self.io.durable.nextIndex
    self.respond(
      ticket, .append(outcome), afterWrite: isDurable ? self.voteWrite : self.io.submitted)
  }

  private mutating func respond(
    _ ticket: Ticket, _ response: consuming Response, afterWrite sequence: UInt64
  ) {
    if self.io.flushed < sequence {
      self.instructions.hold(.respond(ticket, response), untilFlushed: sequence, under: self.vote)
    } else {
      self.instructions.append(.respond(ticket, response))
    }
  }

  mutating func respond(_ ticket: Ticket, _ response: Response) {
    self.instructions.append(.respond(ticket, response))
  }
}
