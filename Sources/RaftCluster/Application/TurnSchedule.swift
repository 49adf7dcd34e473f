import Raft
import RaftCollections

/// Decides how many of a host's ``TimerTurns`` run at once; turns begin in the order of their
/// requests.
///
/// Up to ``freeCount`` turns may always run. A turn includes a commit, so fast timers need more
/// concurrency than that. Each turn that ends therefore lets two begin, as long as the expected
/// time of all running turns fits a budget of ``TimerPace/timeMax`` per core. A turn is named after
/// its first command, and its expected time is the moving average for that name.
///
/// A turn that takes too long becomes *overdue* and frees its slot, so that no group can keep the
/// timers of others from firing. Its command still occupies a core, though. So the time limit
/// doubles as overdue turns pile up, and a host never starts slow timers much faster than it
/// finishes them.
struct TurnSchedule: Sendable {
  private struct Turn {
    let name: String
    let start: Instant
    let expectedTime: Duration
  }

  /// The time after which a turn is overdue, as long as few others are.
  static let firstTimeMax: Duration = .seconds(1)
  /// How often the time limit can double.
  private static let doublingsMax: Int = 6

  /// How many turns may run however slow they are.
  ///
  /// The number is small, to leave most threads and open databases to other callers.
  let freeCount: Int
  /// The limit for ``expectedTime``, beyond which only the free turns begin.
  private let budget: Duration
  private var lastNumber: UInt64 = 0
  /// The command names of the turns that have not begun, by turn number.
  private var waiting = SortedMap<UInt64, String>()
  private var running: [UInt64: Turn] = [:]
  private var overdue: [UInt64: Turn] = [:]
  /// The total expected time of the running turns.
  private var expectedTime: Duration = .zero
  /// The moving average of the time that a turn's commands take, by the name of its first command.
  private var meanTimes: [String: Duration] = [:]
  /// The turns that have begun since ``takeBegun()`` was last called.
  private var begun: [UInt64] = []

  init(coreCount: Int) {
    self.freeCount = min(max(coreCount, 4), 16)
    self.budget = TimerPace.timeMax * min(coreCount, self.freeCount)
  }

  func hasBegun(_ turn: UInt64) -> Bool { self.waiting[turn] == nil }

  /// Returns the turns that have begun since the last call.
  mutating func takeBegun() -> [UInt64] { exchange(&self.begun, with: []) }

  /// Requests a turn whose first timer has a command with this name, and returns its number.
  mutating func request(named name: String, at now: Instant) -> UInt64 {
    self.lastNumber += 1
    self.waiting[self.lastNumber] = name
    self.begin(upTo: self.freeCount, at: now)
    return self.lastNumber
  }

  /// Ends a turn or withdraws its request, and begins further turns.
  ///
  /// - Parameter time: How long the turn's commands took; `nil` if none ran.
  mutating func end(_ number: UInt64, after time: Duration?, at now: Instant) {
    self.waiting[number] = nil
    let turn: Turn? = self.stopCounting(number) ?? self.overdue.removeValue(forKey: number)
    if let turn, let time {
      let mean: Duration = self.meanTimes[turn.name] ?? time
      self.meanTimes[turn.name] = (mean * 7 + time) / 8
    }
    self.begin(upTo: turn == nil ? 0 : self.running.count + 2, at: now)
  }

  /// Marks the turns that have exceeded the time limit as overdue, and begins others in their
  /// place.
  mutating func passOverdueTurns(at now: Instant) {
    let doublings: Int = min(self.overdue.count / self.freeCount, Self.doublingsMax)
    for (number, turn) in self.running
    where now - turn.start >= Self.firstTimeMax * (1 << doublings) {
      self.overdue[number] = self.stopCounting(number)
    }
    self.begin(upTo: self.freeCount, at: now)
  }

  /// Removes a turn from the running ones and returns it; `nil` if it is not running.
  private mutating func stopCounting(_ number: UInt64) -> Turn? {
    guard let turn = self.running.removeValue(forKey: number) else { return nil }
    self.expectedTime -= turn.expectedTime
    return turn
  }

  /// Begins waiting turns until ``freeCount`` are running, or up to `countMax` if the budget
  /// allows.
  private mutating func begin(upTo countMax: Int, at now: Instant) {
    while let (number, name) = self.waiting.first {
      let time: Duration = self.meanTimes[name] ?? self.budget
      let fits: Bool = self.running.count < countMax && self.expectedTime + time <= self.budget
      guard fits || self.running.count < self.freeCount else { return }
      self.waiting[number] = nil
      self.running[number] = Turn(name: name, start: now, expectedTime: time)
      self.expectedTime += time
      self.begun.append(number)
    }
  }
}
