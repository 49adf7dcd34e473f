import SensorFleetModel
import Testing

@Suite("The rules of primaries and replicas, one by one")
struct RulesTests {
  private static func point(_ sequence: UInt64, _ epoch: UInt64) -> LogPoint {
    LogPoint(sequence: sequence, epoch: Epoch(epoch))
  }

  private static func log(_ records: (sequence: UInt64, epoch: UInt64)...) -> LogShape {
    records.reduce(into: LogShape()) { $0.append(Self.point($1.sequence, $1.epoch)) }
  }

  /// Two records of epoch 1, then three of epoch 2.
  private static let shape = Self.log((1, 1), (2, 1), (3, 2), (4, 2), (5, 2))

  @Test("A log knows which epoch wrote which record, also after it was cut off")
  func shapes() {
    var shape = Self.shape
    #expect(shape.last == Self.point(5, 2))
    #expect(shape.point(at: 0) == .start)
    #expect(shape.point(at: 2) == Self.point(2, 1))
    #expect(shape.point(at: 3) == Self.point(3, 2))
    #expect(shape.point(at: 6) == nil)
    #expect(shape.beforeEpoch(of: 5) == 2)
    shape.truncate(after: 9)
    #expect(shape == Self.shape)
    shape.truncate(after: 2)
    #expect(shape.last == Self.point(2, 1))
    shape.append(Self.point(3, 7))
    #expect(shape.point(at: 3) == Self.point(3, 7))
    shape.truncate(after: 0)
    #expect(shape == LogShape())
  }

  @Test(
    "A replica keeps what agrees, cuts off what contradicts, and rejects epochs that are over",
    arguments: [
      // An epoch that is over, by a received message or by what is stored.
      (1, 3, (5, 2), [], .reject(known: Epoch(3))),
      (1, 0, (5, 2), [], .reject(known: Epoch(2))),
      // Nothing new; more; and what is here already.
      (2, 2, (5, 2), [], .store(keep: 5, known: 0)),
      (3, 2, (5, 2), [(6, 3)], .store(keep: 5, known: 0)),
      (3, 2, (3, 2), [(4, 2), (5, 2)], .store(keep: 5, known: 2)),
      // An old message that arrives late cuts nothing off.
      (3, 2, (0, 0), [(1, 1)], .store(keep: 5, known: 1)),
      (3, 2, (2, 1), [], .store(keep: 5, known: 0)),
      // A contradiction.
      (3, 2, (3, 2), [(4, 2), (5, 3), (6, 3)], .store(keep: 4, known: 1)),
      (3, 2, (0, 0), [(1, 3)], .store(keep: 0, known: 0)),
      // A gap, and another record before the first one.
      (3, 2, (8, 2), [(9, 3)], .mismatch(agreesThrough: 5)),
      (3, 2, (5, 3), [(6, 3)], .mismatch(agreesThrough: 2)),
      (3, 2, (2, 2), [(3, 3)], .mismatch(agreesThrough: 0)),
    ] as [(UInt64, UInt64, (UInt64, UInt64), [(UInt64, UInt64)], AppendDecision)])
  func judgements(
    epoch: UInt64, known: UInt64, previous: (UInt64, UInt64), records: [(UInt64, UInt64)],
    expected: AppendDecision
  ) {
    let judgement = AppendDecision(
      epoch: Epoch(epoch), known: Epoch(known), previous: Self.point(previous.0, previous.1),
      records: records.map { Self.point($0.0, $0.1) }, in: Self.shape)
    #expect(judgement == expected)
  }

  /// Records 1 to 4 of epoch 1, merged; then 5 to 7 of epoch 2, and 8 of epoch 4.
  private static let mergedShape = Self.log((4, 1), (5, 2), (7, 2), (8, 4))

  @Test("A merged record has all its numbers in one epoch, and a log says how far it has them")
  func reach() {
    let shape = Self.mergedShape
    #expect(shape.point(at: 1) == Self.point(1, 1))
    #expect(shape.point(at: 6) == Self.point(6, 2))
    #expect(shape.beforeEpoch(of: 7) == 4)
    // All, a part, and what another epoch wrote.
    #expect(shape.reach(of: Epoch(1), after: 0, through: 4) == 4)
    #expect(shape.reach(of: Epoch(1), after: 0, through: 2) == 2)
    #expect(shape.reach(of: Epoch(1), after: 2, through: 9) == 4)
    #expect(shape.reach(of: Epoch(2), after: 2, through: 9) == 2)
    #expect(shape.reach(of: Epoch(2), after: 4, through: 9) == 7)
    // At the end, and of nothing.
    #expect(shape.reach(of: Epoch(4), after: 7, through: 9) == 8)
    #expect(shape.reach(of: Epoch(4), after: 8, through: 9) == 8)
    #expect(LogShape().reach(of: Epoch(1), after: 0, through: 9) == 0)
  }

  @Test(
    "A replica keeps what it has of a merged record, and cuts off what is not in it",
    arguments: [
      // Everything is here already, one by one or merged otherwise.
      ((0, 0), [(4, 1), (7, 2)], .store(keep: 8, known: 2)),
      ((2, 1), [(3, 1)], .store(keep: 8, known: 1)),
      // The first part is here, and then nothing more, or records of other epochs.
      ((7, 2), [(12, 4)], .store(keep: 8, known: 0)),
      ((4, 1), [(12, 2), (13, 5)], .store(keep: 7, known: 0)),
      ((0, 0), [(4, 1), (6, 2), (9, 2)], .store(keep: 7, known: 2)),
      // Nothing of it is here.
      ((4, 1), [(9, 3)], .store(keep: 4, known: 0)),
      ((8, 4), [(12, 4)], .store(keep: 8, known: 0)),
    ] as [((UInt64, UInt64), [(UInt64, UInt64)], AppendDecision)])
  func mergedRecords(
    previous: (UInt64, UInt64), records: [(UInt64, UInt64)], expected: AppendDecision
  ) {
    let judgement = AppendDecision(
      epoch: Epoch(5), known: Epoch(5), previous: Self.point(previous.0, previous.1),
      records: records.map { Self.point($0.0, $0.1) }, in: Self.mergedShape)
    #expect(judgement == expected)
  }

  /// The smallest run in which a restarted replica helps to lose a reading.
  ///
  /// 1. Server 1 is the primary in epoch 1. Server 2 stores record 3; its response is on its way.
  /// 2. Server 3 becomes the primary in epoch 2. Its first record is number 3, too; server 2 takes it,
  ///    and cuts off the other one.
  /// 3. Server 3 ends before its own disk has that record, and starts again.
  /// 4. Server 1 does not know yet, and still owns the shard. It sends record 3 to server 3.
  @Test("A process that has not applied its own start takes no records")
  func beforeTheStart() {
    var assignment = Self.assignment(epoch: 1)
    assignment.tenure = Epoch(1)
    assignment.inSync = [ServerID(1), ServerID(2), ServerID(3)]
    assignment.filling = []
    var first = PrimaryEpochState(of: ServerID(1), assignment, beginning: 1, opensAt: .zero)
    first.store(through: 3)
    first.confirm(by: ServerID(2), through: 3, askedIn: Epoch(1))
    first.confirm(by: ServerID(3), through: 2, askedIn: Epoch(1))

    let shape = Self.log((1, 1), (2, 1))
    func judgement(known: Epoch?) -> AppendDecision {
      AppendDecision(
        epoch: Epoch(1), known: known, previous: Self.point(2, 1), records: [Self.point(3, 1)],
        in: shape)
    }
    #expect(judgement(known: nil) == .reject(known: Epoch(1)))
    // After its start it knows epoch 2.
    #expect(judgement(known: Epoch(2)) == .reject(known: Epoch(2)))
    #expect(first.acknowledged == 2)
    // What would happen otherwise: server 1 reports to a client that all have record 3.
    #expect(judgement(known: .zero) == .store(keep: 2, known: 0))
    first.confirm(by: ServerID(3), through: 3, askedIn: Epoch(1))
    #expect(first.acknowledged == 3)
  }

  @Test("A server outside a complete shard may drop its copy, unless it knows a later epoch")
  func forgetting() {
    var assignment = Self.assignment(epoch: 5)
    assignment.filling = []
    #expect(assignment.mayForget(ServerID(4), known: Epoch(5), replicas: 2))
    #expect(assignment.mayForget(ServerID(4), known: .zero, replicas: 2))
    // A primary that is ahead in the log sent something already.
    #expect(!assignment.mayForget(ServerID(4), known: Epoch(6), replicas: 2))
    #expect(!assignment.mayForget(ServerID(2), known: Epoch(5), replicas: 2))
    #expect(!assignment.mayForget(ServerID(4), known: Epoch(5), replicas: 3))
    #expect(
      !Self.assignment(epoch: 5).mayForget(ServerID(4), known: Epoch(5), replicas: 2),
      "somebody is being filled")
    assignment.primary = nil
    #expect(!assignment.mayForget(ServerID(4), known: Epoch(5), replicas: 1))
  }

  @Test("Ownership counts from the request on, never less than before, and ends")
  func ownership() {
    var ownership = Ownership(length: .milliseconds(1000))
    #expect(!ownership.holds(at: .zero))
    ownership.renew(askedAt: .milliseconds(500))
    #expect(ownership.holds(at: .milliseconds(1499)))
    #expect(!ownership.holds(at: .milliseconds(1500)))
    ownership.renew(askedAt: .milliseconds(400))
    #expect(ownership.holds(at: .milliseconds(1499)))
    #expect(Ownership.waiting(for: .milliseconds(1000)) == .milliseconds(1020))
  }

  /// A primary 1 with the backup 2; 3 is being filled.
  private static func assignment(epoch: UInt64) -> ShardAssignment {
    var assignment = ShardAssignment(ShardID(0))
    assignment.epoch = Epoch(epoch)
    assignment.tenure = Epoch(4)
    assignment.primary = ServerID(1)
    assignment.inSync = [ServerID(1), ServerID(2)]
    assignment.filling = [.init(server: ServerID(3), since: Epoch(5))]
    return assignment
  }

  @Test("A tenure opens when all in sync have its first record and the time before it is over")
  func opening() {
    var tenure = PrimaryEpochState(
      of: ServerID(1), Self.assignment(epoch: 5), beginning: 10, opensAt: .seconds(1))
    #expect(tenure.receivers == [ServerID(2), ServerID(3)])
    tenure.store(through: 10)
    #expect(!tenure.isOpen(at: .seconds(2)))
    tenure.confirm(by: ServerID(2), through: 9, askedIn: Epoch(5))
    tenure.confirm(by: ServerID(3), through: 10, askedIn: Epoch(5))
    #expect(!tenure.isOpen(at: .seconds(2)))
    tenure.confirm(by: ServerID(2), through: 10, askedIn: Epoch(5))
    #expect(tenure.isOpen(at: .seconds(1)))
    #expect(!tenure.isOpen(at: .milliseconds(999)))
  }

  @Test("Acknowledged is what the own disk and all others that count have")
  func acknowledging() {
    var tenure = PrimaryEpochState(
      of: ServerID(1), Self.assignment(epoch: 5), beginning: 1, opensAt: .zero)
    tenure.confirm(by: ServerID(2), through: 8, askedIn: Epoch(5))
    #expect(tenure.acknowledged == 0)
    tenure.store(through: 6)
    #expect(tenure.acknowledged == 6)
    // A stale response does not lower it.
    tenure.confirm(by: ServerID(2), through: 3, askedIn: Epoch(5))
    tenure.store(through: 9)
    #expect(tenure.acknowledged == 8)
  }

  @Test("Who is admitted counts from then on; what it confirmed before its filling began does not")
  func admission() {
    var tenure = PrimaryEpochState(
      of: ServerID(1), Self.assignment(epoch: 5), beginning: 1, opensAt: .zero)
    tenure.store(through: 100)
    tenure.confirm(by: ServerID(2), through: 100, askedIn: Epoch(5))
    tenure.confirm(by: ServerID(3), through: 100, askedIn: Epoch(4))
    #expect(tenure.confirmed(by: ServerID(3)) == 0)
    var isComplete = tenure.admit(ServerID(3))
    #expect(!isComplete)
    #expect(!tenure.isAdmitted(ServerID(3)))
    tenure.confirm(by: ServerID(3), through: 60, askedIn: Epoch(5))
    // It lacks little: others wait for it from now on, but the log may not say so yet.
    isComplete = tenure.admit(ServerID(3))
    #expect(!isComplete)
    #expect(tenure.isAdmitted(ServerID(3)))
    tenure.store(through: 120)
    tenure.confirm(by: ServerID(2), through: 120, askedIn: Epoch(5))
    #expect(tenure.acknowledged == 100)
    tenure.confirm(by: ServerID(3), through: 110, askedIn: Epoch(5))
    #expect(tenure.acknowledged == 110)
    isComplete = tenure.admit(ServerID(3))
    #expect(isComplete)
    // The log takes the backup out instead, and fills it anew: it counts no more.
    var next = Self.assignment(epoch: 6)
    next.filling = [.init(server: ServerID(3), since: Epoch(6))]
    tenure.assign(next)
    #expect(!tenure.isAdmitted(ServerID(3)))
    #expect(tenure.confirmed(by: ServerID(3)) == 0)
    #expect(tenure.acknowledged == 120)
  }
  @Test("What a replica got in an earlier tenure of the same primary does not count")
  func lateResponses() {
    var assignment = Self.assignment(epoch: 8)
    assignment.tenure = Epoch(8)
    var tenure = PrimaryEpochState(of: ServerID(1), assignment, beginning: 15, opensAt: .zero)
    tenure.store(through: 15)
    tenure.confirm(by: ServerID(2), through: 15, askedIn: Epoch(8))
    // Server 3 has been filled since epoch 5; others were the primary in between.
    tenure.confirm(by: ServerID(3), through: 20, askedIn: Epoch(6))
    #expect(tenure.confirmed(by: ServerID(3)) == 0)
    let isComplete = tenure.admit(ServerID(3))
    #expect(!isComplete)
    tenure.confirm(by: ServerID(3), through: 15, askedIn: Epoch(8))
    #expect(tenure.confirmed(by: ServerID(3)) == 15)
  }
}
