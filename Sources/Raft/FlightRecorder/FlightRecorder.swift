import Synchronization

/// Keeps the last inputs of an engine, with the state after each, in a ring.
///
/// The core writes the input before the step and the state after it. So the recording contains a
/// step that ends the process, without a state. Payloads are not recorded. A step allocates nothing
/// and costs some tens of nanoseconds.
struct FlightRecorder {
  let mapping: FlightMapping
  // Valid for as long as the mapping, which is kept.
  nonisolated(unsafe) private let records: UnsafeMutablePointer<Atomic<UInt64>>
  private let capacity: Int
  private var sequence: UInt64
  private var slot: Int
  private var isClusterKnown = false

  /// Continues a recording after the record with this number, or begins one if it is 0.
  ///
  /// The first record says that the node started. `before` is the clock offset of the process that
  /// recorded before.
  init(
    _ mapping: FlightMapping, header: FlightHeader, after sequence: UInt64, before: Int64?,
    engine: Engine
  ) {
    self.mapping = mapping
    self.capacity = mapping.capacity
    self.records = mapping.words + mapping.index(ofSlot: 0)
    self.sequence = sequence
    self.slot = Int(sequence % UInt64(mapping.capacity))
    header.write(to: mapping)
    var facts = FlightEvent(.started)
    facts.words[0] = header.startTime.nanoseconds
    facts.words[1] = UInt64(bitPattern: before ?? 0)
    facts.words[2] = header.incarnation.rawValue
    facts.setFlag(before != nil)
    self.begin(facts, at: header.startInstant)
    var engine = engine
    self.end(&engine)
  }

  /// Begins the recording that the nodes of a host share.
  init(_ mapping: FlightMapping, header: FlightHeader) {
    (self.mapping, self.capacity) = (mapping, mapping.capacity)
    self.records = mapping.words + mapping.index(ofSlot: 0)
    (self.sequence, self.slot, self.isClusterKnown) = (0, 0, true)
    header.write(to: mapping)
  }

  /// Records a whole step of a group.
  mutating func record(_ input: Input, _ engine: inout Engine, of group: UInt64, at time: Instant) {
    self.begin(FlightEvent(of: input), of: group, at: time)
    self.end(&engine)
  }

  /// The first word of the current record.
  @inline(__always)
  private var record: UnsafeMutablePointer<Atomic<UInt64>> {
    self.records + self.slot * FlightLayout.recordWords
  }

  /// Records an input before the engine handles it.
  mutating func begin(_ input: Input, at time: Instant) {
    self.begin(FlightEvent(of: input), at: time)
  }

  @inline(__always)
  private mutating func begin(_ facts: FlightEvent, of group: UInt64 = 0, at time: Instant) {
    self.sequence += 1
    var half = Half(self.record, salt: FlightLayout.inputSalt)
    half.add(self.sequence)
    half.add(UInt64(bitPattern: time.nanoseconds))
    half.add(facts.head | group << FlightLayout.Record.groupShift)
    half.add(facts.peer)
    for number in 0..<FlightEvent.wordCount { half.add(facts.words[number]) }
    half.seal()
  }

  /// Records the engine's state after the step.
  mutating func end(_ engine: inout Engine) {
    var half = Half(
      self.record + FlightLayout.Record.role, salt: FlightLayout.stateSalt &+ self.sequence)
    let (state, hasLeader) = engine.stateAndLeader()
    half.add(
      UInt64(state.rawValue) | (engine.vote.isCommitted ? 1 << 8 : 0) | (hasLeader ? 1 << 9 : 0)
        | engine.instructions.summary.rawValue << 16)
    half.add(engine.vote.leader.term.rawValue)
    half.add(engine.vote.leader.node.rawValue)
    half.add((engine.io.durable?.rawValue).map { $0 &+ 1 } ?? 0)
    half.add(engine.log.last)
    half.add(engine.committed)
    half.add(engine.applied)
    half.add(engine.log.purged)
    half.add(engine.membership.effective.logID)
    half.add((engine.snapshot?.index.rawValue).map { $0 &+ 1 } ?? 0)
    half.seal()
    self.slot = self.slot + 1 == self.capacity ? 0 : self.slot + 1
    if !self.isClusterKnown, let cluster = engine.cluster {
      FlightHeader.write(cluster, to: self.mapping)
      self.isClusterKnown = true
    }
  }

  /// One half of a record, while it is being written.
  ///
  /// It uses a pointer to the words, so that no references to the mapping are counted.
  private struct Half {
    private var next: UnsafeMutablePointer<Atomic<UInt64>>
    private var check: FlightLayout.Check

    @inline(__always)
    init(_ first: UnsafeMutablePointer<Atomic<UInt64>>, salt: UInt64) {
      self.next = first
      self.check = FlightLayout.Check(salt: salt)
    }

    @inline(__always)
    mutating func add(_ word: UInt64) {
      self.next.pointee.store(word.littleEndian, ordering: .relaxed)
      self.check.add(word)
      self.next += 1
    }

    @inline(__always)
    mutating func add(_ logID: LogID?) {
      self.add(logID?.leader.term.rawValue ?? 0)
      self.add(logID?.leader.node.rawValue ?? 0)
      self.add((logID?.index.rawValue).map { $0 &+ 1 } ?? 0)
    }

    /// Stores the check that makes the words before it valid.
    @inline(__always)
    mutating func seal() {
      self.next.pointee.store(self.check.sum.littleEndian, ordering: .releasing)
    }
  }
}
