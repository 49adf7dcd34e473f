import SensorFleetModel

extension World {
  /// Lets one thing happen.
  mutating func step() throws(Breach) {
    self.time += .microseconds(20 + self.random.roll(400))
    guard let id = self.random.pick(self.ids) else { return }
    let shard = ShardID(self.random.roll(self.fleet.shards.count))
    // What only primaries do is done by one, or by one that believes to be.
    let leaders = self.ids.filter {
      self.processes[$0]!.isRunning && self.processes[$0]!.replicas[shard]?.tenure != nil
    }
    let leader = self.random.pick(leaders) ?? id
    let isRunning = self.processes[id]!.isRunning
    let isLed = !leaders.isEmpty
    if self.random.roll(16) == 0 { self.merge(shard, at: id) }
    if self.random.roll(1000) < self.roughness { try self.injectFault(shard, leader, id) }
    switch self.random.roll(1000) {
    case 0..<120 where isRunning: self.follow(id)
    case 120..<220 where isLed: try self.write(shard, at: leader)
    case 220..<340 where isLed: try self.sync(shard, at: leader)
    case 340..<560 where isLed: self.send(shard, from: leader)
    case 560..<730: try self.receive()
    case 730..<870: try self.receiveResponse()
    case 870..<900 where isRunning && !self.processes[id]!.isDeaf:
      self.processes[id]!.renewals.append((self.log.count - 1, self.now(id)))
    case 900..<945 where isRunning: self.renew(id)
    case 945..<970 where isLed: try self.read(shard, at: leader)
    case 970..<980 where isLed: self.ask(shard, at: leader)
    case 980..<984: try self.injectFault(shard, leader, id)
    case 984..<992: try self.mend(id)
    default: try self.recall(shard)
    }
  }

  private mutating func injectFault(
    _ shard: ShardID, _ leader: ServerID, _ id: ServerID
  ) throws(Breach) {
    switch self.random.roll(10) {
    case 0: self.lose(id)
    case 1: self.stopOrGo(id)
    case 2: self.endOrBegin(id)
    case 3: self.endOrBegin(leader)
    case 7, 8: try self.endAfterSending(shard, leader)
    case 4: self.propose(.balance)
    case 5, 6: try self.cutOff(shard, leader)
    default: try self.recall(shard)
    }
  }

  /// A primary ends and begins again when others have stored what its own disk has not.
  private mutating func endAfterSending(
    _ shard: ShardID, _ id: ServerID
  ) throws(Breach) {
    try self.write(shard, at: id)
    guard let replica = self.processes[id]?.replicas[shard], let tenure = replica.tenure,
      self.processes[id]!.isRunning
    else { return }
    try self.sendAtOnce(replica, tenure, shard, from: id)
    self.endOrBegin(id)
    self.endOrBegin(id)
  }

  /// Everything that a primary has to send arrives, and gets a response.
  private mutating func sendAtOnce(
    _ replica: Replica, _ tenure: PrimaryEpochState, _ shard: ShardID, from id: ServerID
  ) throws(Breach) {
    for to in tenure.receivers {
      let previous = tenure.confirmed(by: to)
      guard let point = replica.log.shape.point(at: previous) else { continue }
      try self.deliver(
        Message(
          from: id, run: self.processes[id]!.run, to: to, shard: shard, epoch: tenure.epoch,
          previous: point, acknowledged: tenure.acknowledged,
          records: replica.log.records(after: previous)))
      if let response = self.responses.popLast() { try self.receiveResponse(response) }
    }
  }

  /// A primary is cut off from the log, and is declared lost.
  private mutating func cutOff(_ shard: ShardID, _ id: ServerID) throws(Breach) {
    try self.write(shard, at: id)
    // The last responses are still on their way.
    for _ in 0..<4 { self.processes[id]!.renewals.append((self.log.count - 1, self.now(id))) }
    self.processes[id]!.isDeaf = true
    self.processes[id]!.isPaused = self.random.roll(3) == 0
    self.propose(.lost(id, starts: self.fleet.server(id)?.starts ?? 0))
    // The next primary begins, and ends before its disk has anything, while this one goes on.
    guard self.random.roll(2) == 0, let next = self.fleet.shard(shard)?.primary,
      self.processes[next]!.isRunning
    else { return }
    for _ in 0..<4 { self.follow(next) }
    self.processes[next]!.isDeaf = self.random.roll(2) == 0
    try self.endAfterSending(shard, next)
  }

  /// Somebody looks after a server: it runs again.
  ///
  /// What stood still does what it was about to do.
  private mutating func mend(_ id: ServerID) throws(Breach) {
    if !self.processes[id]!.isUp { self.endOrBegin(id) }
    if self.processes[id]!.isPaused {
      self.processes[id]!.isPaused = false
      for (shard, replica) in self.processes[id]!.replicas.sorted(by: { $0.key < $1.key }) {
        guard let tenure = replica.tenure else { continue }
        try self.sendAtOnce(replica, tenure, shard, from: id)
      }
    } else if self.random.roll(3) == 0 {
      self.processes[id]!.isDeaf = false
    }
    if !self.processes[id]!.isDeaf, self.fleet.server(id)?.state == .failed { self.lose(id) }
  }

  private mutating func write(_ shard: ShardID, at id: ServerID) throws(Breach) {
    guard let replica = self.processes[id]?.replicas[shard], let tenure = replica.tenure,
      self.owns(shard, id), replica.waiters.count < Self.waitersMax
    else { return }
    self.processes[id]!.replicas[shard]!.log.append([self.nextValue], tenure.epoch)
    let end = self.processes[id]!.replicas[shard]!.log.end
    self.processes[id]!.replicas[shard]!.waiters.append(
      Waiter(value: self.nextValue, sequence: end))
    self.nextValue += 1
    if self.flaw == .forgetsThatNothingIsOnDisk {
      self.processes[id]!.replicas[shard]!.tenure?.store(through: end)
      try self.acknowledge(shard, at: id)
    }
  }

  private mutating func sync(_ shard: ShardID, at id: ServerID) throws(Breach) {
    guard let replica = self.processes[id]?.replicas[shard] else { return }
    self.processes[id]!.replicas[shard]!.disk = replica.log
    self.processes[id]!.replicas[shard]!.tenure?.store(through: replica.log.end)
    try self.acknowledge(shard, at: id)
  }

  private mutating func send(_ shard: ShardID, from id: ServerID) {
    guard let replica = self.processes[id]?.replicas[shard], let tenure = replica.tenure,
      let to = self.random.pick(tenure.receivers)
    else { return }
    let previous = replica.next[to] ?? replica.log.end
    guard let point = replica.log.shape.point(at: previous) else { return }
    let records = replica.log.records(after: previous, atMost: self.random.roll(5))
    if self.messages.count == Self.messagesMax { self.messages.removeFirst() }
    self.messages.append(
      Message(
        from: id, run: self.processes[id]!.run, to: to, shard: shard, epoch: tenure.epoch,
        previous: point, acknowledged: tenure.acknowledged, records: records))
  }

  /// A message arrives, is lost, or arrives and comes again later.
  private mutating func receive() throws(Breach) {
    guard !self.messages.isEmpty else { return }
    let index = self.random.roll(self.messages.count)
    let message = self.messages[index]
    if self.random.roll(5) > 0 { self.messages.remove(at: index) }
    if self.random.roll(8) > 0 { try self.deliver(message) }
  }

  private mutating func deliver(_ message: Message) throws(Breach) {
    guard let process = self.processes[message.to], process.isRunning else { return }
    var replica = process.replicas[message.shard] ?? Replica()
    let epoch = self.flaw == .followsAnyEpoch ? Epoch(.max) : message.epoch
    let isReady = process.hasOwnStart || self.flaw == .followsBeforeItsStart
    let judgement = AppendDecision(
      epoch: epoch, known: isReady ? replica.known : nil, previous: message.previous,
      records: message.records.map(\.point), in: replica.log.shape)
    var confirmed: UInt64?
    var agreesThrough: UInt64 = 0
    switch judgement {
    case .reject: return
    case .mismatch(let through): agreesThrough = through
    case .store(var keep, let known):
      if self.flaw == .cutsOffWhatIsNotSent {
        keep = message.previous.sequence + UInt64(known)
      }
      if self.flaw != .followsAnyEpoch { replica.known = message.epoch }
      // Who is sent the records of a later primary is none any more.
      if let tenure = replica.tenure, tenure.epoch < message.epoch {
        replica.tenure = nil
        replica.waiters = []
      }
      let end = message.records.last?.point.sequence ?? message.previous.sequence
      try replica.log.truncate(after: keep)
      for record in message.records.dropFirst(known) { self.store(record, in: &replica.log) }
      // What follows these records here may be of another primary.
      let isCareless = self.flaw == .acknowledgesWhatOthersWrote
      replica.log.acknowledge(
        through: min(message.acknowledged, isCareless ? replica.log.end : end))
      if self.flaw != .forgetsThatNothingIsOnDisk { replica.disk = replica.log }
      confirmed = end
    }
    self.processes[message.to]!.replicas[message.shard] = replica
    self.responses.append(
      Reply(
        to: message.from, from: message.to, run: message.run, shard: message.shard,
        epoch: message.epoch, confirmed: confirmed, agreesThrough: agreesThrough))
  }

  /// A replica adds a record of a primary; of a merged one it may have the first part.
  private func store(_ record: Record, in log: inout Log) {
    guard record.point.epoch >= log.shape.last.epoch, record.point.sequence > log.end else {
      return
    }
    let rest = record.after(log.end)
    let isDropped = self.flaw == .dropsWhatItHasInPart && rest.first > record.first
    log.append(isDropped ? Record(first: rest.first, point: rest.point, values: []) : rest)
  }

  private mutating func receiveResponse() throws(Breach) {
    guard !self.responses.isEmpty else { return }
    try self.receiveResponse(self.responses.remove(at: self.random.roll(self.responses.count)))
  }

  private mutating func receiveResponse(_ response: Reply) throws(Breach) {
    // The process may have begun another tenure since it sent the message.
    guard let process = self.processes[response.to], process.isRunning, process.run == response.run,
      let replica = process.replicas[response.shard], replica.tenure != nil
    else { return }
    if let confirmed = response.confirmed {
      self.processes[response.to]!.replicas[response.shard]!.tenure?.confirm(
        by: response.from, through: confirmed, askedIn: response.epoch)
      self.processes[response.to]!.replicas[response.shard]!.next[response.from] = confirmed
      try self.acknowledge(response.shard, at: response.to)
    } else {
      self.processes[response.to]!.replicas[response.shard]!.next[response.from] = min(
        response.agreesThrough, replica.log.end)
    }
  }

  // MARK: Proposals of primaries, and faults

  private mutating func ask(_ shard: ShardID, at id: ServerID) {
    guard var tenure = self.processes[id]?.replicas[shard]?.tenure else { return }
    let assignment = tenure.assignment
    if let filling = assignment.filling.first?.server {
      let isFlawed = self.flaw == .asksBeforeItAdmits && self.random.roll(4) == 0
      guard tenure.admit(filling) || isFlawed else { return }
      if !isFlawed { self.processes[id]!.replicas[shard]!.tenure = tenure }
      self.propose(.filled(shard, tenure.epoch, by: id, filling))
    } else if self.flaw == .shrinksBeforeTheLogSaysSo || self.random.roll(12) == 0,
      let other = self.random.pick(assignment.inSync), other != id
    {
      if self.flaw == .shrinksBeforeTheLogSaysSo {
        var alone = assignment
        alone.inSync.removeAll { $0 == other }
        self.processes[id]!.replicas[shard]!.tenure?.assign(alone)
      } else {
        self.propose(.shrink(shard, tenure.epoch, by: id, without: other))
      }
    }
  }

  private mutating func lose(_ id: ServerID) {
    guard let server = self.fleet.server(id) else { return }
    if server.state == .failed {
      if self.processes[id]!.isRunning { self.start(id) }
    } else {
      self.propose(.lost(id, starts: server.starts))
    }
  }

  private mutating func stopOrGo(_ id: ServerID) {
    self.processes[id]!.isPaused.toggle()
    if self.processes[id]!.isPaused, self.random.roll(2) == 0 { self.time += Self.ownership }
  }

  private mutating func endOrBegin(_ id: ServerID) {
    guard self.processes[id]!.isUp else {
      self.processes[id]!.isUp = true
      self.processes[id]!.isPaused = false
      return self.start(id)
    }
    self.processes[id]!.isUp = false
    self.processes[id]!.run += 1
    self.processes[id]!.hasOwnStart = false
    self.processes[id]!.ownership = Ownership(length: Self.ownership)
    self.processes[id]!.renewals = []
    // Snapshot and log: it may receive again what it had applied.
    self.processes[id]!.applied = max(0, self.processes[id]!.applied - self.random.roll(3))
    for shard in self.processes[id]!.replicas.keys.sorted() {
      var replica = self.processes[id]!.replicas[shard]!
      // What was not synced may be there all the same.
      if self.random.roll(4) == 0 { replica.disk = replica.log }
      replica.log = replica.disk.reopened
      replica.known = .zero
      replica.waiters = []
      if self.flaw != .leadsOnAfterARestart { replica.tenure = nil }
      self.processes[id]!.replicas[shard] = replica
    }
  }

  /// The log records the start of a process, and the process applies that entry.
  private mutating func start(_ id: ServerID) {
    if self.flaw == .leadsOnAfterARestart, self.fleet.server(id)?.state == .inService { return }
    self.propose(.started(id, store: "store-\(id)"))
    for shard in self.processes[id]!.replicas.keys.sorted() {
      self.processes[id]!.replicas[shard]!.tenure = nil
      self.processes[id]!.replicas[shard]!.waiters = []
    }
    // What stands in the log before that is of an earlier process: it leads nothing by it.
    self.processes[id]!.applied = self.log.count - 2
    self.follow(id)
  }
}
