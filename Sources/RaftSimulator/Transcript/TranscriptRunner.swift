import Raft

/// Runs the commands of a transcript, one after the other, and says what each led to.
final class TranscriptRunner {
  /// A request whose response may come later.
  private struct Call {
    let label: String
    /// How many calls the command made.
    let siblings: Int
    var response: String?
    var isReported = false

    /// The text for a reply; a batch of writes omits their indexes.
    var text: String? {
      self.siblings > 1 && self.response?.hasPrefix("done") == true ? "done" : self.response
    }
  }

  let cluster: any TranscriptCluster
  let ids: [NodeID]
  private var calls: [Call] = []
  private var stops: [String] = []
  private var leaders: [NodeID: Vote] = [:]
  private var values: Set<UInt64> = []
  private var filled: UInt64 = 1000

  init(_ opening: TranscriptSetup, on simulator: TranscriptSimulator) {
    self.cluster =
      switch simulator {
      case .engines: EngineTranscriptCluster(opening)
      case .nodes: NodeTranscriptCluster(opening)
      }
    self.ids = (1...opening.settings.nodeCount).map { NodeID(UInt64($0)) }
    self.cluster.onResponse = { [unowned self] call, text in self.calls[call].response = text }
    self.cluster.onStop = { [unowned self] id, reason in
      self.stops.append("\(id) stops: \(reason)")
    }
    self.cluster.advance(by: TranscriptSettings.pause)
  }

  /// Runs a command and lets its time pass; returns what it led to.
  func run(_ command: TranscriptCommand, _ label: String) throws(CommandError) -> [String] {
    let first = self.calls.count
    var reply: [String] = []
    switch command {
    case .until(let goal):
      reply += self.wait(for: goal)
    case .advance(let nanoseconds):
      self.cluster.advance(by: nanoseconds)
    case .show, .logs, .look:
      reply += try self.inspect(command)
    default:
      try self.act(command, label)
      self.cluster.advance(by: TranscriptSettings.pause)
    }
    if let violation = self.cluster.violation { throw CommandError(violation) }
    reply += self.responses(first..<self.calls.count)
    if case .elect(let id) = command, self.cluster.status(of: id)?.state != .leader {
      reply.append("\(id) does not lead")
    }
    return reply + self.events()
  }

  /// The end of the run.
  func finish() throws(CommandError) {
    self.cluster.finish()
    if let violation = self.cluster.violation { throw CommandError(violation) }
  }

  // MARK: Replies

  /// The outcomes of this command's calls; those without a response yet wait.
  private func responses(_ own: Range<Int>) -> [String] {
    Self.counted(
      own.map { index in
        self.calls[index].isReported = self.calls[index].response != nil
        return self.calls[index].text ?? "waits"
      })
  }

  /// What happened beside: responses to earlier calls, nodes that stopped, leaders that came and
  /// went.
  private func events() -> [String] {
    var late: [String] = []
    for index in self.calls.indices where !self.calls[index].isReported {
      guard let text = self.calls[index].text else { continue }
      self.calls[index].isReported = true
      late.append("\(self.calls[index].label): \(text)")
    }
    defer { self.stops = [] }
    return Self.counted(late) + self.stops.sorted() + self.leaderEvents()
  }

  /// Each line once, with how often it came.
  private static func counted(_ lines: [String]) -> [String] {
    var counts: [(line: String, count: Int)] = []
    for line in lines {
      if let known = counts.firstIndex(where: { $0.line == line }) {
        counts[known].count += 1
      } else {
        counts.append((line, 1))
      }
    }
    return counts.map { $0.count == 1 ? $0.line : "\($0.line), \($0.count) times" }
  }

  private func leaderEvents() -> [String] {
    var came: [String] = []
    var went: [String] = []
    for id in self.ids {
      let status = self.cluster.status(of: id)
      let vote = status?.state == .leader ? status?.vote : nil
      if let vote, self.leaders[id] != vote {
        came.append("\(id) leads in term \(vote.term)")
      } else if vote == nil, self.leaders[id] != nil, status != nil {
        went.append("\(id) leads no more")
      }
      self.leaders[id] = vote
    }
    return went + came
  }

  // MARK: Commands

  private func wait(for goal: TranscriptCommand.WaitTarget) -> [String] {
    for _ in 0..<1200 {
      if self.isMet(goal) {
        self.cluster.advance(by: TranscriptSettings.pause)
        return []
      }
      self.cluster.advance(by: 50 * milliseconds)
    }
    return ["a minute passes, and it does not happen"]
  }

  private func isMet(_ goal: TranscriptCommand.WaitTarget) -> Bool {
    switch goal {
    case .anyLeader: self.ids.contains { self.cluster.status(of: $0)?.role == "leads" }
    case .role(let id, let role):
      (self.cluster.status(of: id)?.role ?? "down").hasPrefix(role)
    }
  }

  private func inspect(_ command: TranscriptCommand) throws(CommandError) -> [String] {
    switch command {
    case .show(let ids):
      return try self.each(ids) { self.cluster.status(of: $0)?.line ?? "down" }
    case .logs(let ids):
      return try self.each(ids) { self.cluster.disk(of: $0).line }
    case .look(let id, let register):
      try self.check(id)
      let value = self.cluster.register(register, of: id)
      return [value.map { CallText.value($0, of: register) } ?? CallText.down]
    default:
      return []
    }
  }

  private func each(
    _ ids: [NodeID], _ body: (NodeID) -> String
  ) throws(CommandError) -> [String] {
    for id in ids { try self.check(id) }
    return (ids.isEmpty ? self.ids : ids).map { "\($0) \(body($0))" }
  }

  func check(_ id: NodeID) throws(CommandError) {
    guard self.ids.contains(id) else {
      throw CommandError("there is no node \(id), only 1 to \(self.ids.count)")
    }
  }

  func checkUp(_ id: NodeID) throws(CommandError) {
    try self.check(id)
    guard self.cluster.status(of: id) != nil else {
      throw CommandError("node \(id) is down; 'start \(id)' first")
    }
  }

  private func call(_ label: String, oneOf siblings: Int = 1) -> Int {
    self.calls.append(Call(label: label, siblings: siblings))
    return self.calls.count - 1
  }

  private func act(_ command: TranscriptCommand, _ label: String) throws(CommandError) {
    switch command {
    case .write(let id, let register, let value):
      try self.checkUp(id)
      guard self.values.insert(value).inserted else {
        throw CommandError("\(value) was written before; checkers tell writes by their values")
      }
      self.cluster.write(value, to: register, at: id, call: self.call(label))
    case .fill(let id, let count):
      try self.checkUp(id)
      for _ in 0..<count {
        self.filled += 1
        self.cluster.write(self.filled, to: 3, at: id, call: self.call(label, oneOf: count))
      }
    case .read(let id, let register, let other):
      try self.checkUp(id)
      try self.checkUp(other ?? id)
      self.cluster.read(register, at: id, barrierFrom: other ?? id, call: self.call(label))
    case .change(let id, let change, let removed, let expected):
      try self.checkUp(id)
      self.cluster.change(change, removed, if: expected, at: id, call: self.call(label))
    case .transfer(let from, let to):
      try self.checkUp(from)
      self.cluster.transfer(from: from, to: to, call: self.call(label))
    case .found(let id, let voters):
      try self.checkUp(id)
      self.cluster.found(voters, at: id, call: self.call(label))
    case .ask(let id, let vote, let last, let request):
      try self.checkUp(id)
      self.cluster.ask(id, for: vote, last: last, request, call: self.call(label))
    case .deliver(let append):
      try self.checkUp(append.to)
      self.cluster.deliver(append, call: self.call(label))
    default:
      try self.injectFault(command)
    }
  }
}
