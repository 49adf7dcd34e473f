import RaftCollections
import RaftPlatform

/// What a descriptor is watched for, and what it is ready for.
struct Readiness: OptionSet {
  let rawValue: UInt32

  static let readable = Readiness(rawValue: UInt32(POLLIN))
  static let writable = Readiness(rawValue: UInt32(POLLOUT))
  static let failed = Readiness(rawValue: UInt32(POLLERR))
  static let hungUp = Readiness(rawValue: UInt32(POLLHUP))
}

/// The owner of a descriptor, called on the loop's thread when the descriptor is ready.
protocol EventSource: LoopShutdownObserver {
  func ready(_ readiness: Readiness)
}

/// Identifies a registration, even if its descriptor number is used again for another socket.
struct SourceToken: Equatable {
  fileprivate let slot: UInt32
  fileprivate let generation: UInt32

  /// The name of the descriptor's events.
  fileprivate var name: UInt64 { UInt64(self.generation) << 32 | UInt64(self.slot) }
}

/// The state of a loop's thread: its descriptors, timers, and jobs for the end of the turn.
final class LoopCore {
  private struct Slot {
    var generation: UInt32 = 0
    var source: (any EventSource)?
  }

  /// The buffer for all reads of the loop; handlers copy what they keep.
  let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 128 << 10, alignment: 64)
  private(set) var now = MonotonicClock.now()
  private(set) var isStopping = false
  /// The number of the present turn.
  private(set) var turn = 0
  private var timers = TimerQueue<() -> Void>()
  /// The watched descriptors; other threads may wake it.
  let queue: raft_queue
  private var slots: [Slot] = []
  private var freeSlots: [UInt32] = []
  private var deferToEndOfTurn: [() -> Void] = []
  /// Jobs of tasks that wait for this thread.
  private var taskJobs: [UnownedJob] = []
  /// The buffer for running jobs, reused in each turn.
  private var runningJobs: [UnownedJob] = []
  private var shutdownObservers: [ObjectIdentifier: any LoopShutdownObserver] = [:]
  private let events = UnsafeMutablePointer<raft_event>.allocate(capacity: eventsMax)
  private static let eventsMax = 256

  init() throws(SocketError) {
    var queue = raft_queue()
    let result = raft_open_queue(&queue)
    self.queue = queue
    guard result == 0 else { throw LoopCore.failure("watch descriptors") }
  }

  deinit {
    raft_close_queue(self.queue)
    self.scratch.deallocate()
    self.events.deallocate()
  }

  private static func failure(_ operation: String) -> SocketError {
    switch errno {
    case EMFILE, ENFILE: .outOfDescriptors
    default: .system(operation: operation, code: errno)
    }
  }

  // MARK: Sources

  /// Watches a descriptor, and keeps the source alive until `remove`.
  func add(
    _ descriptor: Int32, for interest: Readiness, source: any EventSource
  ) throws(SocketError) -> SourceToken {
    guard !self.isStopping else { throw .loopStopped }
    let slot: UInt32
    if let free = self.freeSlots.popLast() {
      slot = free
    } else {
      slot = UInt32(self.slots.count)
      self.slots.append(Slot())
    }
    let token = SourceToken(slot: slot, generation: self.slots[Int(slot)].generation)
    guard raft_watch(self.queue, descriptor, interest.rawValue, token.name) == 0 else {
      self.freeSlots.append(slot)
      throw LoopCore.failure("watch a socket")
    }
    self.slots[Int(slot)].source = source
    return token
  }

  func change(_ token: SourceToken, _ descriptor: Int32, to interest: Readiness) {
    let result = raft_change_watch(self.queue, descriptor, interest.rawValue, token.name)
    precondition(result == 0, "descriptor \(descriptor) is not watched: errno \(errno)")
  }

  func remove(_ token: SourceToken, _ descriptor: Int32) {
    let slot = Int(token.slot)
    precondition(self.slots[slot].generation == token.generation, "a source was removed twice")
    raft_end_watch(self.queue, descriptor)
    self.slots[slot].source = nil
    self.slots[slot].generation &+= 1
    self.freeSlots.append(token.slot)
  }

  // MARK: Residents, timers, end of the turn

  /// Keeps an object alive until it is released, and informs it when the loop ends.
  func adopt(_ resident: any LoopShutdownObserver) throws(SocketError) {
    guard !self.isStopping else { throw .loopStopped }
    self.shutdownObservers[ObjectIdentifier(resident)] = resident
  }

  func release(_ resident: any LoopShutdownObserver) {
    self.shutdownObservers[ObjectIdentifier(resident)] = nil
  }

  func schedule(at deadline: MonotonicTime, _ job: @escaping () -> Void) -> TimerID {
    TimerID(key: self.timers.add(job, at: Int64(clamping: deadline)))
  }

  func cancel(_ timer: TimerID) {
    _ = self.timers.remove(timer.key)
  }

  /// Runs `job` at the end of this turn, outside of all running callbacks.
  func deferToEndOfTurn(_ job: @escaping () -> Void) {
    self.deferToEndOfTurn.append(job)
  }

  // MARK: Turns

  /// Waits for events until the next timer; with `.poll`, does not wait.
  func pollEvents(_ timeLimit: WaitLimit) {
    let timeout = timeLimit == .poll ? 0 : self.timeout()
    let count = raft_wait(self.queue, self.events, Int32(Self.eventsMax), timeout)
    self.now = MonotonicClock.now()
    self.turn += 1
    precondition(count >= 0 || errno == EINTR, "waiting for events failed: errno \(errno)")
    guard count > 0 else { return }
    for index in 0..<Int(count) {
      let event = self.events + index
      let name = raft_event_name(event)
      guard name != RAFT_WAKE_NAME else { continue }
      let slot = Int(truncatingIfNeeded: name & 0xffff_ffff)
      let generation = UInt32(truncatingIfNeeded: name >> 32)
      // An earlier event of this batch may have closed the descriptor.
      guard self.slots[slot].generation == generation else { continue }
      self.slots[slot].source?.ready(Readiness(rawValue: raft_event_readiness(event)))
    }
  }

  /// How long a turn may wait for events.
  enum WaitLimit {
    case poll
    case untilNextTimer
  }

  private func timeout() -> Int32 {
    guard self.deferToEndOfTurn.isEmpty else { return 0 }
    guard let deadline = self.timers.nextTime.map({ MonotonicTime($0) }) else { return -1 }
    let now = MonotonicClock.now()
    guard deadline > now else { return 0 }
    // Rounded up, so that the loop does not spin during a timer's last millisecond.
    return Int32(min((deadline - now + 999_999) / 1_000_000, 3_600_000))
  }

  func fireTimers() {
    while let (_, job) = self.timers.next(through: Int64(clamping: self.now)) { job() }
  }

  func runDeferredJobs() {
    while !self.deferToEndOfTurn.isEmpty {
      let jobs = self.deferToEndOfTurn
      self.deferToEndOfTurn = []
      for job in jobs { job() }
    }
  }

  // MARK: Tasks

  /// Whether a task waits for this thread.
  var hasTaskJobs: Bool { !self.taskJobs.isEmpty }

  /// Adds a job of a task for this turn or the next.
  func add(_ job: UnownedJob) { self.taskJobs.append(job) }

  /// Adds jobs of tasks from other threads.
  func add(_ jobs: inout [UnownedJob]) {
    guard !jobs.isEmpty else { return }
    self.taskJobs.append(contentsOf: jobs)
    jobs.removeAll(keepingCapacity: true)
  }

  /// Runs waiting tasks and those that they resume, for a limited number of rounds, so that sockets
  /// and timers are served.
  func runTasks(on executor: EventLoop) {
    for _ in 0..<Self.taskRoundsMax where !self.taskJobs.isEmpty {
      swap(&self.taskJobs, &self.runningJobs)
      for job in self.runningJobs {
        job.runSynchronously(on: executor.asUnownedTaskExecutor())
      }
      self.runningJobs.removeAll(keepingCapacity: true)
    }
  }

  private static let taskRoundsMax = 16

  /// Removes the waiting jobs and returns them for another thread.
  func takeTaskJobs() -> [UnownedJob] {
    defer { self.taskJobs = [] }
    return self.taskJobs
  }

  /// Ends all sources and residents; further ones are rejected.
  func stop() {
    self.isStopping = true
    for slot in self.slots { slot.source?.loopIsStopping() }
    for resident in self.shutdownObservers.values { resident.loopIsStopping() }
    self.shutdownObservers = [:]
    self.runDeferredJobs()
    self.timers = TimerQueue()
  }
}
