package import Raft
import RaftCollections
import RaftCoordination

/// A list of pending side effects for operators, sorted by most failures and then by age.
///
/// Names and contents are truncated, so the size of a list is bounded by the number of its effects.
package struct EffectList: Hashable, Sendable, Codable {
  package struct Effect: Hashable, Sendable, Codable {
    package let id: String
    /// The effect as text, truncated.
    package let content: String
    package let failureCount: Int
    package let lastFailure: String?
    /// When the next retry is due; `nil` before the first failure, and if no retry follows.
    package let nextAttempt: Timestamp?
    /// Whether the log records the start of an attempt, but not its end.
    package let isRunning: Bool
    // Responses from release 0.5.0 lack the following properties.
    package var name: String?
    package var queue: String?
    package var attemptsMax: Int?
    package var isGivenUp: Bool?
  }

  /// The numbers of side effects in one queue.
  package struct Queue: Hashable, Sendable, Codable {
    /// The queue's name, prefixed on a host with the name of its group and a slash.
    package let name: String
    /// How many of the queue's effects are still being tried, including failing and running ones.
    package var count: Int = 0
    package var failingCount: Int = 0
    package var runningCount: Int = 0
    /// How many of the queue's effects are given up; `nil` in a response from release 0.6.0.
    package var givenUpCount: Int?

    fileprivate var length: Int { self.count + (self.givenUpCount ?? 0) }

    fileprivate mutating func add(_ effect: SideEffect) {
      guard effect.phase == .tried else {
        self.givenUpCount = (self.givenUpCount ?? 0) + 1
        return
      }
      self.count += 1
      if effect.failures > 0 { self.failingCount += 1 }
      if effect.isBegun { self.runningCount += 1 }
    }
  }

  /// The length at which the name of an effect or a queue is truncated with an ellipsis.
  private static let nameBytesMax: Int = 256
  private static let queuesMax: Int = 20

  /// The longest queues; `nil` in a response from release 0.5.0.
  package var queues: [Queue]?
  package var effects: [Effect] = []
  /// The number of all selected effects, including those that are not listed.
  package var count: Int = 0
  /// How many of the selected effects are being retried or are given up.
  package var failingCount: Int = 0
  /// How many of the selected effects are given up; `nil` in a response from release 0.6.0.
  package var givenUpCount: Int?
  /// What is held; `nil` if nothing is, and in a list of several groups.
  package var holds: HoldSummary?

  /// Counts the selected effects of these replicas, and lists at most `limit` of them.
  ///
  /// It iterates over copies of the states, so it does not block writers.
  package init(
    of applications: [ApplicationService], limit: Int,
    selection: EffectSelection = EffectSelection()
  ) {
    var first: [(source: Int, stamp: Stamp, effect: SideEffect)] = []
    var longest: [Queue] = []
    var givenUpCount: Int = 0
    func trim() {
      first.sort {
        ($1.effect.failures, $0.stamp.time.nanoseconds, $0.effect.order, $0.source)
          < ($0.effect.failures, $1.stamp.time.nanoseconds, $1.effect.order, $1.source)
      }
      first.removeLast(max(0, first.count - limit))
    }
    for (source, application) in applications.enumerated() {
      let prefix: String = application.name.map { "\($0)/" } ?? ""
      var queues = SortedMap<Text, Queue>()
      for (stamp, effect) in application.read(\.effects) where selection.includes(effect) {
        self.count += 1
        if effect.phase == .givenUp { givenUpCount += 1 }
        if effect.phase == .givenUp || effect.failures > 0 && effect.phase == .tried {
          self.failingCount += 1
        }
        if effect.phase == .tried || effect.phase == .givenUp, let name = effect.options?.queue {
          var queue: Queue =
            queues[Text(name)] ?? Queue(name: prefix + Self.shortened(name), givenUpCount: 0)
          queue.add(effect)
          queues[Text(name)] = queue
        }
        first.append((source, stamp, effect))
        if first.count > 2 * limit { trim() }
      }
      longest = Self.longest(longest + queues.values, limit: limit)
    }
    trim()
    self.givenUpCount = givenUpCount
    self.queues = longest
    self.holds = applications.count == 1 ? applications[0].holds : nil
    self.effects = first.map { source, stamp, effect in
      Effect(
        id: applications[source].id(of: stamp),
        content: beginning(ofValue: effect.bytes) ?? "\(effect.bytes.count) bytes",
        failureCount: Int(effect.failures),
        lastFailure: effect.shownFailure, nextAttempt: effect.shownNextAttempt,
        isRunning: effect.isBegun,
        name: effect.options?.name.map(Self.shortened),
        queue: effect.options?.queue.map(Self.shortened),
        attemptsMax: effect.options.flatMap { $0.attemptsMax < .max ? Int($0.attemptsMax) : nil },
        isGivenUp: effect.phase == .givenUp)
    }
  }

  /// Merges in the list of another group; effects with equal failure counts are then sorted by ID.
  package mutating func merge(_ other: EffectList, limit: Int) {
    self.count += other.count
    self.failingCount += other.failingCount
    self.givenUpCount = (self.givenUpCount ?? 0) + (other.givenUpCount ?? 0)
    guard other.count > 0 else { return }
    self.queues = Self.longest((self.queues ?? []) + (other.queues ?? []), limit: limit)
    let effects: [Effect] = (self.effects + other.effects).sorted {
      ($1.failureCount, $0.id) < ($0.failureCount, $1.id)
    }
    self.effects = Array(effects.prefix(limit))
  }

  /// Returns the queues with the most effects that are still being tried, longest first.
  private static func longest(_ queues: [Queue], limit: Int) -> [Queue] {
    let sorted: [Queue] = queues.sorted {
      ($1.count, $1.length, $0.name) < ($0.count, $0.length, $1.name)
    }
    return Array(sorted.prefix(min(limit, Self.queuesMax)))
  }

  /// Truncates a name to ``nameBytesMax``, at the boundary of a Unicode scalar.
  static func shortened(_ name: String) -> String {
    guard name.utf8.count > Self.nameBytesMax else { return name }
    var room: Int = Self.nameBytesMax
    let scalars = name.unicodeScalars.prefix { scalar in
      room -= UTF8.width(scalar)
      return room >= 0
    }
    return String(scalars) + "…"
  }
}
