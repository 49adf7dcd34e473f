import Raft
import RaftCollections

/// Decides how many of the ``TimerTurns`` of a host run at once; they begin in the order of their requests.
///
/// A few turns are always free. A turn includes a commit, so quick timers need more. The end of one turn therefore
/// begins two, for as long as the commands of all turns are expected to fit into one ``TimerPace/timeMax`` of each
/// core. A turn is expected to take as long as the last ones whose first timer had the same name.
///
/// A turn that takes too long is *overdue*, and frees its room, so that no group can keep the timers of others from
/// firing. But its timer still takes a core. So the time limit doubles as overdue turns pile up, and a host never
/// begins slow timers much faster than it ends them.
struct TurnSchedule: Sendable {
  private struct Turn {
    let name: String
    let start: Instant
    let expectedTime: Duration
  }

  /// The time limit of a turn while few are overdue.
  static let firstTimeMax: Duration = .seconds(1)
  private static let doublingsMax: Int = 6

  /// So many turns run however slow they are; that leaves most threads and slots of databases to callers.
  let freeCount: Int
  private let budget: Duration
  private var lastNumber: UInt64 = 0
  /// The names of the turns that have not begun.
  private var waiting = SortedMap<UInt64, String>()
  private var running: [UInt64: Turn] = [:]
  private var overdue: [UInt64: Turn] = [:]
  /// The sum for the running turns.
  private var expectedTime: Duration = .zero
  private var meanTimes: [String: Duration] = [:]
  private var begun: [UInt64] = []

  init(coreCount: Int) {
    self.freeCount = min(max(coreCount, 4), 16)
    self.budget = TimerPace.timeMax * min(coreCount, self.freeCount)
  }

  func hasBegun(_ turn: UInt64) -> Bool { self.waiting[turn] == nil }

  /// The turns that have begun since the last call.
  mutating func takeBegun() -> [UInt64] { exchange(&self.begun, with: []) }

  /// Returns the number of a new turn, whose first timer has a command with this name.
  mutating func request(named name: String, at now: Instant) -> UInt64 {
    self.lastNumber += 1
    self.waiting[self.lastNumber] = name
    self.begin(upTo: self.freeCount, at: now)
    return self.lastNumber
  }

  /// Ends a turn whose commands have taken this long, if any has run; or gives up the wait for it.
  mutating func end(_ number: UInt64, after time: Duration?, at now: Instant) {
    self.waiting[number] = nil
    let turn: Turn? = self.stopCounting(number) ?? self.overdue.removeValue(forKey: number)
    if let turn, let time {
      let mean: Duration = self.meanTimes[turn.name] ?? time
      self.meanTimes[turn.name] = (mean * 7 + time) / 8
    }
    self.begin(upTo: turn == nil ? 0 : self.running.count + 2, at: now)
  }

  /// Lets further turns begin in place of those that have exceeded the time limit.
  mutating func passOverdueTurns(at now: Instant) {
    let doublings: Int = min(self.overdue.count / self.freeCount, Self.doublingsMax)
    for (number, turn) in self.running
    where now - turn.start >= Self.firstTimeMax * (1 << doublings) {
      self.overdue[number] = self.stopCounting(number)
    }
    self.begin(upTo: self.freeCount, at: now)
  }

  private mutating func stopCounting(_ number: UInt64) -> Turn? {
    guard let turn = self.running.removeValue(forKey: number) else { return nil }
    self.expectedTime -= turn.expectedTime
    return turn
  }

  /// Begins the free turns, and further ones up to this count if they fit into the budget.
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
