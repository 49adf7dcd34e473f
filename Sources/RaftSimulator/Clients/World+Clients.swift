import RaftCollections
import RaftEngine

extension ClientCall {
  /// What stands in the table for no call.
  static let none = ClientCall(
    number: 0, kind: .read, register: 0, value: 0, node: 0, asked: 0, askedAt: 0)
}

extension World {
  /// The longest that a client waits for a response.
  private static let timeout = 2000 * milliseconds

  func stepClients() throws(Finding) {
    if self.phase == .chaos {
      return try self.run(.request, always: self.pollClients, self.clientsAsk)
    }
    // The responses show whether the cluster recovers, so no request is left out.
    guard self.phase == .healing else { return }
    self.pollClients()
    try self.clientsAsk()
  }

  /// Clients look at the clock: some go away, and one may ask something later.
  private func pollClients() {
    self.eventQueue.add(.client, at: self.now + self.random.duration(upTo: self.plan.clientGap) + 1)
    self.timeOutCalls()
  }

  private func clientsAsk() throws(Finding) {
    guard self.waitingCount < self.plan.callsMax else { return }
    // Most clients know who leads; while nobody does, few try.
    let isLost = self.random.happens(perMille: 50)
    guard let asked = isLost ? self.drawNode() : self.drawLeader(), asked.isUp else { return }
    if self.random.happens(perMille: 300) {
      return try self.askRead(of: asked)
    }
    guard asked.pausedUntil <= self.now else { return }
    let count = self.random.number(in: 1...4)
    for _ in 0..<count {
      asked.openBatch.append(self.call(self.drawWrite(), on: asked))
    }
    try self.step(
      asked,
      .proposed(
        count: count, byteCount: 8 * count,
        timestamp: Timestamp(nanoseconds: UInt64(self.now))))
  }

  func drawNode() -> SimulatedNode { self.random.pick(self.nodes) }

  /// One of the nodes that lead, or believe that they do.
  func drawLeader() -> SimulatedNode? {
    let count = self.nodes.count
    let start = self.random.below(count)
    for offset in 0..<count {
      let node = self.nodes[(start + offset) % count]
      if node.leads { return node }
    }
    return nil
  }

  private func drawWrite() -> ClientCall.Kind {
    guard self.random.happens(perMille: 300) else { return .write }
    // Often what a recent call wrote, so that some succeed.
    let recent = self.calls.count - 1 - self.random.below(min(8, self.calls.count))
    return .compareAndSet(expected: recent > 0 ? self.calls[recent].value : 0)
  }

  private func call(_ kind: ClientCall.Kind, on node: SimulatedNode) -> Int {
    var register = self.random.below(self.plan.registerCount)
    if case .compareAndSet(let expected) = kind, expected > 0 {
      register = self.calls[Int(expected)].register
    }
    let number = self.begin(kind, of: register, value: UInt64(self.calls.count), at: node.id)
    self.openCalls.append(number)
    self.trace(
      .client, node, "call \(number)\(self.turn): \(kind) of register \(register)",
      mark: .asked(call: number))
    return number
  }

  /// Enters a call into the table; returns its number.
  func begin(_ kind: ClientCall.Kind, of register: Int, value: UInt64, at id: NodeID) -> Int {
    let number = self.calls.count
    self.clientEvents += 1
    self.calls.append(
      ClientCall(
        number: number, kind: kind, register: register, value: value, node: id,
        asked: self.clientEvents, askedAt: self.now))
    self.waitingCount += 1
    return number
  }

  /// The number by which the request can be left out.
  private var turn: String {
    self.piece.map { $0.kind == .request ? " of request \($0.number)" : "" } ?? ""
  }

  /// Delivers the outcome of a call, if its client still waits.
  func respond(_ call: Int, _ outcome: ClientCall.Outcome) {
    guard self.calls[call].outcome == .pending else { return }
    self.clientEvents += 1
    self.calls[call].responded = self.clientEvents
    self.calls[call].outcome = outcome
    self.waitingCount -= 1
    self.trace(
      .client, self.node(self.calls[call].node), "call \(call): \(outcome)",
      mark: .ended(call: call, outcome.end))
    let isRead = self.calls[call].kind == .read
    switch outcome {
    case .written, .mismatched: self.coverage.writesAcknowledged += 1
    case .found: self.coverage.readsAnswered += 1
    case .rejected: self.coverage.writesRefused += isRead ? 0 : 1
    case .unknown: self.coverage.writesUnknown += isRead ? 0 : 1
    case .pending: break
    }
  }

  /// Clients that waited too long go away.
  private func timeOutCalls() {
    var count = 0
    for call in self.openCalls {
      if self.calls[call].outcome == .pending {
        guard self.calls[call].askedAt + Self.timeout <= self.now else { break }
        self.respond(call, .unknown)
      }
      count += 1
    }
    self.openCalls.removeFirst(count)
  }

  // MARK: Writes

  func rejectOpenBatch(of node: SimulatedNode) throws(Finding) {
    for call in node.openBatch {
      try self.checkers?.clientOracle.rejected(self.calls[call])
      self.respond(call, .rejected)
    }
    node.openBatch = []
  }

  func abandonWrites(after last: LogID?, on node: SimulatedNode) {
    let kept = node.waitingWrites.prefix { $0.index < last.nextIndex }.count
    guard kept < node.waitingWrites.count else { return }
    if !node.cachedStatus.isLeader { self.coverage.deposedWithPendingWrites += 1 }
    for write in node.waitingWrites[kept...] { self.respond(write.call, .unknown) }
    node.waitingWrites.removeSubrange(kept...)
  }

  // MARK: Reads

  /// A client asks for a read; its request waits in the queue of a node that stands still.
  ///
  /// - Parameter options: Which read will do; drawn if it is `nil`, or if the request waits.
  func askRead(of node: SimulatedNode, _ options: ReadOptions? = nil) throws(Finding) {
    let call = self.call(.read, on: node)
    let floor = self.checkers?.clientOracle.acknowledged
    guard node.pausedUntil <= self.now else {
      self.eventQueue.add(
        .readAsked(node.id, run: node.run, call: call, floor: floor), at: self.now)
      return
    }
    try self.read(call, options, floor: floor, on: node)
  }

  func read(
    _ call: Int, _ options: ReadOptions? = nil, floor: LogIndex?, on node: SimulatedNode
  ) throws(Finding) {
    try self.step(
      node,
      .readRequested(
        options ?? self.drawReadOptions(), self.register(.read(call: call, floor: floor), on: node))
    )
  }

  private func drawReadOptions() -> ReadOptions {
    let timeout = 300 * milliseconds
    return switch self.random.below(4) {
    case 0...1: ReadOptions(ageMax: nil, requestsQuorum: true, timeout: timeout)
    case 2: ReadOptions(ageMax: .max, requestsQuorum: true, timeout: timeout)
    default:
      ReadOptions(
        ageMax: self.random.duration(upTo: 200 * milliseconds),
        requestsQuorum: self.random.isHeads(),
        timeout: self.random.isHeads() ? timeout : 0)
    }
  }

  func admitRead(_ call: Int, from logID: LogID, while end: Instant?, on node: SimulatedNode) {
    if end != nil { self.coverage.readsByLease += 1 }
    node.waitingReads.append(.init(from: logID, end: end, call: call))
    self.respondToReads(of: node)
  }

  /// Serves the reads that wait for no more than is applied.
  func respondToReads(of node: SimulatedNode) {
    guard !node.waitingReads.isEmpty else { return }
    let applied = node.machine.state.applied
    node.waitingReads.removeAll { read in
      guard applied.nextIndex > read.from.index else { return false }
      // A lease is looked at again when the read is served.
      if let end = read.end, node.clock.instant(at: self.now) >= end {
        self.respond(read.call, .rejected)
        return true
      }
      self.respond(read.call, .found(node.machine.state.registers[self.calls[read.call].register]))
      return true
    }
  }
}
