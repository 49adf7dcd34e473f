extension FlightEvent: CustomStringConvertible {
  /// The kind, and the facts in parentheses, such as `applied(T3-N1.42)`.
  package var description: String {
    guard let kind = self.kind else { return "kind \(self.kindNumber) of a newer version" }
    let text = self.text(of: kind)
    return text.isEmpty ? "\(kind)" : "\(kind)(\(text))"
  }

  private func text(of kind: FlightKind) -> String {
    switch kind {
    case .started: "incarnation \(Incarnation(self.words[2]))"
    case .proposed: "\(self.words[0]) commands of \(self.words[1]) bytes"
    case .bootstrapRequested: "\(self.words[1]) members, request \(self.words[0])"
    case .membershipChangeRequested:
      "request \(self.words[0])" + (self.flag() ? ", removed voters stay" : "")
        + (self.logID(at: 1).map { ", if \($0) is in force" } ?? "")
    case .readRequested, .snapshotReceptionFailed: "request \(self.words[0])"
    case .transferWanted:
      "to \(self.flag(1) ? "n\(self.words[1])" : "the best voter")"
        + (self.flag(2) ? " within \(self.words[2]) ns" : "") + ", request \(self.words[0])"
    case .transferAnswered: "from n\(self.peer), \(self.takeover)"
    case .electionRequested, .campaignRequested, .heartbeatRequested, .barrierProposed,
      .snapshotRequested, .snapshotBuildFailed, .applyingPaused, .envelopesWanted, .woken, .elapsed:
      ""
    case .commitAwaited: "by \(self.flag() ? "writers" : "readers") at n\(self.peer)"
    case .presenceChanged: "\(self.words[0]) servers"
    case .purgeRequested: "through \(self.words[0])"
    case .versionWanted, .supportLearned: "version \(self.words[0])\(self.flag() ? ", paused" : "")"
    case .shortageChanged: self.flag() ? "nearly full" : "there is space"
    case .switched: Self.text(EngineSwitches(rawValue: UInt8(truncatingIfNeeded: self.words[0])))
    case .appendReceived, .voteRequested, .preVoteRequested, .transferRequested,
      .snapshotOffered, .appendAnswered, .voteAnswered, .preVoteAnswered, .snapshotAnswered:
      "from n\(self.peer), \(self.messageText ?? "")"
    case .reversionAllowed: "n\(self.peer), request \(self.words[0])"
    case .appendSent:
      """
      n\(self.peer), through \(self.words[3]), \(self.words[4]) bytes, \(self.sent)
      """
    case .peerFailed:
      "n\(self.peer), \(self.sent)"
        + (Self.failure(self.words[3]).map { ", \($0)" } ?? "")
    case .connectionEnded: "with n\(self.peer)"
    case .contactRefused: "n\(self.peer), \(self.messageText ?? "")"
    case .flushed:
      "write \(self.words[0]), vote \(self.vote(at: 1)), log through \(self.index(3, term: 4))"
    case .applied, .snapshotInstalled: self.text(at: 0)
    case .snapshotBuilt: "\(self.text(at: 0)), \(self.words[3]) bytes"
    case .snapshotReceived:
      "\(self.text(at: 0)), \(self.words[3]) bytes, request \(self.words[4])"
    }
  }

  private static func text(_ switches: EngineSwitches) -> String {
    let named: [(EngineSwitches, String)] = [
      (.tick, "tick"), (.heartbeat, "heartbeat"), (.election, "election"), (.preVote, "pre-vote"),
    ]
    let on = named.filter { switches.contains($0.0) }.map(\.1)
    return on.isEmpty ? "all off" : "on: " + on.joined(separator: ", ")
  }

  /// The content of the message that caused the input; `nil` if none did.
  package var messageText: String? {
    switch self.kind {
    case .appendReceived:
      """
      \(self.vote(at: 0)), after \(self.index(2, term: 3)), \(self.entries), committed \
      \(Self.index(self.words[4]))
      """
    case .voteRequested, .preVoteRequested:
      "\(self.vote(at: 0)), log through \(self.text(at: 2))"
        + (self.flag(1) ? ", asked to take over in term \(self.words[5])" : "")
    case .transferRequested:
      """
      \(self.vote(at: 0)) asks n\(self.words[2]) to take over, log through \
      \(self.index(3, term: 4))
      """
    case .snapshotOffered:
      "\(self.vote(at: 0)), through \(self.text(at: 2)), \(self.words[5]) bytes"
    case .appendAnswered:
      "\(self.outcome), \(self.sent)"
        + (self.words[5] == 0 ? "" : ", incarnation \(Incarnation(self.words[5]))")
    case .voteAnswered, .preVoteAnswered:
      """
      \(self.flag(1) ? "granted" : "rejected") under T\(self.words[2])-N\(self.words[3]), holds \
      \(self.vote(at: 0)), log through \(self.index(4, term: 5))
      """
    case .snapshotAnswered:
      "holds \(self.vote(at: 3)), through \(Self.index(self.words[5])), \(self.sent)"
    case .contactRefused: "runs as incarnation \(Incarnation(self.words[0]))"
    case .transferAnswered: self.hasResponse ? self.takeover : nil
    default: nil
    }
  }

  /// The name of the message that caused the input; `nil` if none did.
  package var messageName: String? {
    switch self.kind {
    case .appendReceived: self.words[5] == 0 ? "heartbeat" : "append"
    case .voteRequested: "vote request"
    case .preVoteRequested: "pre-vote request"
    case .transferRequested: "transfer request"
    case .snapshotOffered: "snapshot"
    case .appendAnswered: "response to append"
    case .voteAnswered: "response to vote request"
    case .preVoteAnswered: "response to pre-vote request"
    case .snapshotAnswered: "response to snapshot"
    case .contactRefused: "rejection"
    case .transferAnswered: self.hasResponse ? "response to transfer request" : nil
    default: nil
    }
  }

  /// Whether the target responded to the transfer request.
  private var hasResponse: Bool { self.flag(1) || self.flag(2) || self.flag(3) }

  /// The result of the transfer request.
  private var takeover: String {
    let asked = "under T\(self.words[0])-N\(self.words[1])"
    if self.flag(1) { return "accepted \(asked)" }
    if self.flag(2) { return "rejected \(asked), holds \(self.vote(at: 2))" }
    guard self.flag(3) else { return "no response \(asked)" }
    return """
      rejected \(asked), log durable through \(self.index(4, term: 5)), not \
      \(self.index(2, term: 3))
      """
  }

  private var entries: String {
    let count = self.words[5] & 0xFFFF_FFFF
    return count == 0 ? "no entries" : "\(count) entries of \(self.words[5] >> 32) bytes"
  }

  private var outcome: String {
    if self.flag(2) { return "holds \(self.vote(at: 3))" }
    if self.flag(1) {
      return "conflict at \(Self.index(self.words[3])), hint \(Self.index(self.words[4]))"
    }
    return "matched through \(self.index(3, term: 4))"
  }

  private var sent: String { "session \(self.words[0]) message \(self.words[1])" }

  private func text(at index: Int) -> String {
    self.logID(at: index).map { "\($0)" } ?? "nothing"
  }

  /// An index and its term, such as `42 of term 3`.
  private func index(_ index: Int, term: Int) -> String {
    self.words[index] == 0
      ? "nothing" : "\(Self.index(self.words[index])) of term \(self.words[term])"
  }

  private static func index(_ next: UInt64) -> String { next == 0 ? "nothing" : "\(next - 1)" }
}
