package import RaftService

/// One applied operation, which is also published as an event and performed as an effect.
package struct JournalEntry: Codable, Hashable, Sendable, CustomStringConvertible {
  package enum Kind: String, Codable { case set, cancel, fire }

  package var kind: Kind
  /// The client's write; for `fire`, the one that set the timer.
  package var write: Int
  var timer: Int
  /// After how many milliseconds a timer that is set is due.
  var delay: Int
  /// The position in the journal, from 1, and the time of the log in nanoseconds.
  package var number = 0
  var time: Int64 = 0
  /// The fencing token under which it is written; 0 without a lock.
  var token: Int64 = 0
  /// The version of the machine that it needs.
  var version = 1
  /// Whether each replica and each replay asks for further timers and effects by chance, as builds would
  /// that differ.
  ///
  /// Those have the number 0.
  var isUnsteady: Bool?
  /// How often its timer sets itself again, each time for ``delay`` after its own time.
  var repeats = 0
  /// For how many milliseconds after its time the operation of its timer fails; only on SQLite.
  var outage = 0
  /// The time of a timer, until it is applied.
  var due: Timestamp?
  /// Whether the operation throws its ``Rejection``, after it has asked for all that it otherwise would.
  var isRejected: Bool?
  /// Makes the operation large, with its pages and its record; the entry does not keep it.
  var padding: String?
  /// The ID of a ``Hazard`` that the operation meets; the entry does not keep it.
  var hazard: UInt64?
  /// The job whose effect it is; it is then no part of the journal.
  var job: Job?

  package init(kind: Kind, write: Int, timer: Int, delay: Int = 0) {
    (self.kind, self.write, self.timer, self.delay) = (kind, write, timer, delay)
  }

  package var description: String { "#\(self.number) (\(self.kind) by write \(self.write))" }

  /// Completes the entry, and asks the step for its timer, its event and its effect.
  func applied<Application>(
    as number: Int, in step: Step<Application>,
    operation: (Self) -> some WriteOperation<Application>
  ) -> Self where Application.Event == Self, Application.Effect == Self {
    var entry = self
    if let hazard = entry.hazard.take() { Hazard.meet(hazard) }
    (entry.number, entry.time) = (number, Int64(step.now.nanoseconds))
    (entry.isUnsteady, entry.due, entry.isRejected, entry.padding) = (nil, nil, nil, nil)
    var extra = Self(kind: .fire, write: 0, timer: 0)
    if self.isUnsteady == true, Bool.random() {
      step.schedule(operation(extra), at: step.now + .seconds(1 << 30))
    }
    if self.kind == .set || self.kind == .fire && self.repeats > 0 {
      var fire = Self(kind: .fire, write: self.write, timer: self.timer, delay: self.delay)
      let due = (self.due ?? step.now) + .milliseconds(self.delay)
      (fire.due, fire.outage) = (due, self.outage)
      fire.repeats = self.kind == .set ? self.repeats : self.repeats - 1
      step.schedule(operation(fire), at: due, id: "\(self.timer)")
    }
    if self.kind == .cancel { step.cancelTimer("\(self.timer)") }
    step.publish(entry)
    step.perform(entry)
    extra.padding = self.padding
    if self.padding != nil || self.isUnsteady == true && Bool.random() { step.perform(extra) }
    return entry
  }
}

/// The declared error of an operation whose entry asks for it.
struct Rejection: Error, Codable {}

/// A machine that keeps every entry and rejects no other, so that it shows whatever was applied twice.
package protocol JournalMachine: StateMachine, RaftApplication
where Event == JournalEntry, Effect == JournalEntry {
  /// A number that differs between states; only for the thread that has the machine.
  var fingerprint: Int { get }

  static func make(in directory: String) -> Self
  static func command(_ entry: JournalEntry) -> Command
  /// Adds so many bytes beside the journal, or deletes them all; its number is how many there were.
  ///
  /// - Parameter expires: Whether it sets the timers of ``BallastExpiry``.
  static func ballast(_ byteCount: Int?, expires: Bool) -> Command
  /// Adds or deletes the row on which each further migration fails; only on SQLite.
  static func obstacle(isPresent: Bool) -> Command?
  static func command(_ record: JobRecord) -> Command
  static func command(_ timer: HazardousTimer) -> Command
  static func records(by client: RaftClient<Self>) async throws -> [JobRecord]
  static func records(at server: RaftServer<Self>) async throws -> [JobRecord]
  static func number(in response: Response) throws -> Int
  static func entries(_ numbers: ClosedRange<Int>, at server: RaftServer<Self>) async throws
    -> [JournalEntry]
  static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<Self>, _ consistency: ReadConsistency
  ) async throws -> [JournalEntry]
  static func reading(of probe: Probe, by client: RaftClient<Self>) async throws -> Probe.Reading
}

package struct Journal: ReplicatedState, JournalMachine {
  package typealias Event = JournalEntry
  package typealias Effect = JournalEntry

  struct Append: ReplicatedOperation {
    let entry: JournalEntry

    var requiredVersion: Int { self.entry.version }

    func apply(to journal: inout Journal, in step: Step<Journal>) throws(Rejection) -> Int {
      let number = journal.entries.count + 1
      let new = self.entry.applied(as: number, in: step, operation: Self.init(entry:))
      // Half of the rejections come before the change, and the others must undo it.
      if self.entry.isRejected == true, self.entry.write.isMultiple(of: 2) { throw Rejection() }
      journal.entries.append(new)
      guard self.entry.isRejected != true else { throw Rejection() }
      return number
    }
  }

  struct Ballast: ReplicatedOperation {
    let text: String?
    let expires: Bool

    init(byteCount: Int?, expires: Bool) {
      self.text = byteCount.map { String(repeating: "b", count: $0) }
      self.expires = expires
    }

    var freesSpace: Bool { self.text == nil }

    func apply(to journal: inout Journal, in step: Step<Journal>) -> Int {
      if self.expires { BallastExpiry.schedule(in: step) { Self(byteCount: $0, expires: false) } }
      defer { journal.ballast = self.text.map { (journal.ballast ?? "") + $0 } }
      return journal.ballast?.utf8.count ?? 0
    }
  }

  struct Note: ReplicatedOperation {
    let record: JobRecord

    func apply(to journal: inout Journal, in step: Step<Journal>) throws(Rejection) {
      journal.records.append(try self.record.applied(in: step, operation: Self.init(record:)))
    }
  }

  struct Risk: ReplicatedOperation {
    let timer: HazardousTimer

    func apply(to journal: inout Journal, in step: Step<Journal>) {
      self.timer.apply(in: step, operation: Self.init(timer:))
    }
  }

  struct Records: ReplicatedQuery {
    func run(on journal: Journal) -> [JobRecord] { journal.records }
  }

  struct Read: ReplicatedQuery {
    let numbers: ClosedRange<Int>

    func run(on journal: Journal) -> [JournalEntry] {
      Array(journal.entries.prefix(self.numbers.upperBound).dropFirst(self.numbers.lowerBound - 1))
    }
  }

  struct Inspect: ReplicatedQuery {
    let probe: Probe

    func run(on journal: Journal) throws(Probe.Failure) -> Probe.Reading {
      try self.probe.result(with: Array(journal.entries.dropFirst(self.probe.first - 1)))
    }
  }

  package static let version = 2
  package static let operations: Operations<Journal> = [
    "append": Append.self, "read": Read.self, "ballast": Ballast.self, "note": Note.self,
    "records": Records.self, "risk": Risk.self, "inspect": Inspect.self,
  ]
  var entries: [JournalEntry] = []
  var records: [JobRecord] = []
  var ballast: String?

  package init() {}

  package var fingerprint: Int {
    self.entries.hashValue ^ self.records.count << 32 ^ (self.ballast?.utf8.count ?? 0)
  }

  package static func make(in directory: String) -> Self { Self() }
  package static func command(_ entry: JournalEntry) -> AnyOperation<Self> {
    .init(Append(entry: entry))
  }

  package static func ballast(_ byteCount: Int?, expires: Bool) -> AnyOperation<Self> {
    .init(Ballast(byteCount: byteCount, expires: expires))
  }

  package static func obstacle(isPresent: Bool) -> AnyOperation<Self>? { nil }

  package static func command(_ record: JobRecord) -> AnyOperation<Self> {
    .init(Note(record: record))
  }

  package static func command(_ timer: HazardousTimer) -> AnyOperation<Self> {
    .init(Risk(timer: timer))
  }

  package static func records(by client: RaftClient<Self>) async throws -> [JobRecord] {
    try await client.read(Records())
  }

  package static func records(at server: RaftServer<Self>) async throws -> [JobRecord] {
    try await server.read(Records(), within: .seconds(60))
  }

  package static func number(in response: OperationResult) throws -> Int {
    try OperationResult.get(Append.self, from: response)
  }

  package static func entries(_ numbers: ClosedRange<Int>, at server: RaftServer<Self>) async throws
    -> [JournalEntry]
  {
    try await server.read(Read(numbers: numbers), within: .seconds(2))
  }

  package static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<Self>, _ consistency: ReadConsistency
  ) async throws -> [JournalEntry] {
    try await client.read(Read(numbers: numbers), consistency: consistency)
  }

  package static func reading(of probe: Probe, by client: RaftClient<Self>) async throws
    -> Probe.Reading
  {
    try await client.read(Inspect(probe: probe))
  }
}
