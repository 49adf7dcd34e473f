package import RaftService

/// What writers, subscribers and the receiver of effects have seen, to be compared with the journal.
package struct JournalHistory: Sendable {
  package enum Outcome: Hashable {
    case acknowledged(number: Int)
    case rejected, inDoubt
  }

  /// The events that a subscriber got from its start, or after it was told that events are lost.
  package struct Subscription {
    /// The number of the event after which it began.
    var start = 0
    package var events: [JournalEntry] = []

    var end: Int { self.start + self.events.count }
  }

  /// A server keeps at least so many events, which take less than 256 bytes each.
  let eventsKept: Int
  package var eventBytesMax: Int { self.eventsKept * 256 }

  package var writes: [Int: Outcome] = [:]
  package var subscribers: [Int: [Subscription]] = [:]
  /// The lines of the receiver: the ID of an effect, a space, and its entry.
  package var effects: [Substring] = []
  /// What a client could tell by itself.
  package var errors: [String] = []
  /// The entries that reads have returned.
  var reads: Set<JournalEntry> = []
  /// The highest number that any response has shown; every later request must see that entry.
  var highestSeen = 0
  /// The effects of entries through this number may be missing.
  var lastOptionalEffect = 0
  /// The numbers of the entries that may have been applied on full disks.
  ///
  /// A timer can then overtake one that needs a further page of its database. The last range has no end until the
  /// cluster is healthy again.
  var numbersOnFullDisks: [Range<Int>] = []

  package init(eventsKept: Int = 80) { self.eventsKept = eventsKept }

  /// Notes where a subscriber begins, or goes on after it was told that events are lost.
  package mutating func subscribe(_ subscriber: Int, after position: EventPosition) {
    self.subscribers[subscriber, default: []].append(
      Subscription(start: Int(position.stamp.number)))
  }

  package mutating func receive(_ event: JournalEntry, at subscriber: Int) {
    let last = self.subscribers[subscriber, default: []].count - 1
    self.subscribers[subscriber]?[last].events.append(event)
  }

  package var acknowledgedCount: Int {
    self.writes.values.count { $0 != .rejected && $0 != .inDoubt }
  }

  /// The first violation of each kind, for a journal in which nothing is pending any more.
  package func violations(in journal: [JournalEntry]) -> [String] {
    [
      self.errors.first, self.writeViolation(in: journal), self.timerViolation(in: journal),
      self.effectViolation(in: journal), self.eventViolation(in: journal),
      self.reads.subtracting(journal).first.map { "read without a commit: \($0)" },
      Self.fenceViolation(in: journal),
    ].compactMap { $0 }
  }

  private func writeViolation(in journal: [JournalEntry]) -> String? {
    let applied = Dictionary(grouping: journal.filter { $0.kind != .fire }, by: \.write)
    for write in Set(applied.keys).union(self.writes.keys).sorted() {
      let numbers = applied[write]?.map(\.number) ?? []
      switch self.writes[write] {
      case .acknowledged(let number) where numbers == [number]: continue
      case .rejected where numbers.isEmpty, .inDoubt where numbers.count <= 1: continue
      case let outcome:
        return
          "write lost or doubled: write \(write) is \(outcome.map { "\($0)" } ?? "unknown"), but applied as \(numbers)"
      }
    }
    return nil
  }

  private func timerViolation(in journal: [JournalEntry]) -> String? {
    var pending: [Int: (set: JournalEntry, due: Int64)] = [:]
    for entry in journal {
      let timer = pending.removeValue(forKey: entry.timer)
      let delay = Int64(entry.delay) * 1_000_000
      if entry.kind == .set { pending[entry.timer] = (entry, entry.time + delay) }
      guard entry.kind == .fire else { continue }
      guard let (set, due) = timer, set.write == entry.write,
        entry.repeats == set.repeats - (set.kind == .fire ? 1 : 0)
      else { return "timer doubled: \(entry) had fired already, or was cancelled or replaced" }
      if entry.time < due { return "timer early: \(entry)" }
      // A timer that fails may be overtaken, and so may one that a write has set for its own time.
      let overtaken = pending.values.filter {
        $0.due < due && $0.set.outage == 0 && $0.set.delay > 0
      }
      if let first = overtaken.min(by: { $0.due < $1.due }),
        !self.numbersOnFullDisks.contains(where: { $0.contains(entry.number) })
      {
        return "timers out of order: \(entry) is later than the timer of \(first.set)"
      }
      if entry.repeats > 0 { pending[entry.timer] = (entry, due + delay) }
    }
    return pending.values.map(\.set).min { $0.number < $1.number }.map {
      "timer lost: \($0) never fired"
    }
  }

  private static func fenceViolation(in journal: [JournalEntry]) -> String? {
    let fenced = journal.filter { $0.token > 0 }
    return zip(fenced, fenced.dropFirst()).first { $0.token > $1.token }
      .map { "lock held twice: \($1) follows \($0), which has a later token" }
  }

  private func effectViolation(in journal: [JournalEntry]) -> String? {
    let committed = Set(journal.map { "\($0)"[...] })
    var (ids, used) = ([Substring: Substring](), Set<Substring>())
    for line in Set(self.effects).sorted() {
      let id = line.prefix { $0 != " " }
      let entry = line[id.endIndex...].dropFirst()
      guard committed.contains(entry) else { return "effect without a commit: \(line)" }
      guard ids.updateValue(id, forKey: entry) == nil, used.insert(id).inserted else {
        return "effect without an ID of its own: \(line)"
      }
    }
    return journal.dropFirst(self.lastOptionalEffect).first { ids["\($0)"[...]] == nil }.map {
      "effect lost: \($0)"
    }
  }

  private func eventViolation(in journal: [JournalEntry]) -> String? {
    for (subscriber, subscriptions) in self.subscribers.sorted(by: { $0.key < $1.key }) {
      for (earlier, later) in zip(subscriptions, subscriptions.dropFirst())
      where later.start - earlier.end < self.eventsKept {
        return "subscriber \(subscriber) was denied the kept events after #\(earlier.end)"
      }
      for subscription in subscriptions {
        for (index, event) in zip(subscription.start..., subscription.events)
        where journal.dropFirst(index).first != event {
          return "silent gap or duplicate: subscriber \(subscriber) got \(event) after #\(index)"
        }
      }
      if case let end = subscriptions.last?.end ?? 0, end != journal.count {
        return "subscriber \(subscriber) got nothing after #\(end) of \(journal.count)"
      }
    }
    return nil
  }
}
