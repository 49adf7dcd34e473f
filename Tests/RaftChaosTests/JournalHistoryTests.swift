import Testing

@testable import RaftFaultRun

@Suite("The check of timers, effects and events")
struct JournalHistoryTests {
  /// A timer that fires, one that is replaced and then fires, and one that is cancelled.
  private var entries = [
    JournalEntry(kind: .set, write: 1, timer: 1, delay: 2),
    JournalEntry(kind: .set, write: 2, timer: 2), JournalEntry(kind: .fire, write: 1, timer: 1),
    JournalEntry(kind: .set, write: 3, timer: 2), JournalEntry(kind: .set, write: 4, timer: 3),
    JournalEntry(kind: .cancel, write: 5, timer: 3), JournalEntry(kind: .fire, write: 3, timer: 2),
  ]

  /// The violations after an entry in each millisecond, if the clients saw them all but for `change`.
  private func violations(_ change: (inout JournalHistory) -> Void = { _ in }) -> [String] {
    var (journal, history) = (self.entries, JournalHistory())
    for index in journal.indices {
      (journal[index].number, journal[index].time) = (index + 1, Int64(index) * 1_000_000)
      guard journal[index].kind != .fire else { continue }
      history.writes[journal[index].write] = .acknowledged(number: index + 1)
    }
    history.subscribers[0] = [.init(events: journal)]
    history.effects = journal.map { "id\($0.number) \($0)" }
    change(&history)
    return history.violations(in: journal)
  }

  @Test("Repeated effects, writes in doubt with either outcome, and rejected writes are valid")
  func valid() {
    let found = self.violations { history in
      history.effects += history.effects.reversed()
      (history.writes[1], history.writes[8], history.writes[9]) = (.inDoubt, .inDoubt, .rejected)
    }
    #expect(found == [])
  }

  @Test("A write that is lost, doubled, invented or applied despite its rejection is found")
  mutating func writes() {
    #expect(
      self.violations { $0.writes[9] = .acknowledged(number: 1) }
        == ["write lost or doubled: write 9 is acknowledged(number: 1), but applied as []"])
    #expect(
      self.violations { $0.writes[2] = .rejected } == [
        "write lost or doubled: write 2 is rejected, but applied as [2]"
      ])
    #expect(
      self.violations { $0.writes[2] = nil } == [
        "write lost or doubled: write 2 is unknown, but applied as [2]"
      ])
    self.entries.append(self.entries[5])
    #expect(
      self.violations() == [
        "write lost or doubled: write 5 is acknowledged(number: 8), but applied as [6, 8]"
      ])
    #expect(
      self.violations { $0.writes[5] = .inDoubt } == [
        "write lost or doubled: write 5 is inDoubt, but applied as [6, 8]"
      ])
  }

  @Test("A timer that never fires is found")
  mutating func lostTimer() {
    self.entries.removeLast()
    #expect(self.violations() == ["timer lost: #4 (set by write 3) never fired"])
  }

  @Test(
    "A timer that fires again, after it was replaced, or after it was cancelled is found",
    arguments: [(write: 1, timer: 1), (2, 2), (4, 3)])
  mutating func doubledTimer(write: Int, timer: Int) {
    self.entries.insert(JournalEntry(kind: .fire, write: write, timer: timer), at: 6)
    #expect(self.violations().map { $0.prefix(17) } == ["timer doubled: #7"])
  }

  @Test("A timer that fires before its time is found")
  mutating func earlyTimer() {
    self.entries[0].delay = 3
    #expect(self.violations() == ["timer early: #3 (fire by write 1)"])
  }

  @Test("A timer that overtakes one which a timer has set is found, unless that one fails")
  mutating func timerOrder() {
    var repeating = JournalEntry(kind: .set, write: 1, timer: 1, delay: 1)
    var first = JournalEntry(kind: .fire, write: 1, timer: 1, delay: 1)
    (repeating.repeats, first.repeats) = (1, 1)
    self.entries = [
      repeating, JournalEntry(kind: .set, write: 2, timer: 2, delay: 2), first,
      JournalEntry(kind: .fire, write: 1, timer: 1), JournalEntry(kind: .fire, write: 2, timer: 2),
    ]
    #expect(self.violations() == [])
    self.entries.swapAt(3, 4)
    #expect(self.violations().map { $0.prefix(23) } == ["timers out of order: #4"])
    self.entries[2].outage = 1
    #expect(self.violations() == [])
  }

  @Test("An effect that is lost, not committed, or without a stable ID of its own is found")
  func effects() {
    #expect(self.violations { $0.effects.remove(at: 2) } == ["effect lost: #3 (fire by write 1)"])
    #expect(
      self.violations { $0.effects.append("x #1 (set by write 9)") }
        == ["effect without a commit: x #1 (set by write 9)"])
    #expect(
      self.violations { $0.effects.append("x #1 (set by write 1)") }
        == ["effect without an ID of its own: x #1 (set by write 1)"])
    #expect(
      self.violations { $0.effects[1] = "id1 #2 (set by write 2)" }
        == ["effect without an ID of its own: id1 #2 (set by write 2)"])
  }

  @Test("An event that is skipped, repeated or never delivered is found")
  func events() {
    #expect(
      self.violations { $0.subscribers[0]?[0].events.remove(at: 1) }
        == ["silent gap or duplicate: subscriber 0 got #3 (fire by write 1) after #1"])
    #expect(
      self.violations { history in
        let events = history.subscribers[0]?[0].events ?? []
        history.subscribers[0] = [.init(events: events + events.suffix(1))]
      } == ["silent gap or duplicate: subscriber 0 got #7 (fire by write 3) after #7"])
    #expect(
      self.violations { $0.subscribers[0]?[0].events.removeLast() }
        == ["subscriber 0 got nothing after #6 of 7"])
  }

  @Test("A reported gap is valid only if the servers need not have kept its events")
  mutating func reportedGap() {
    let kept = JournalHistory().eventsKept
    self.entries = (1...kept).map { JournalEntry(kind: .cancel, write: $0, timer: 1) }
    #expect(self.violations { $0.subscribers[1] = [.init(), .init(start: kept)] } == [])
    #expect(
      self.violations { $0.subscribers[1] = [.init(start: 1), .init(start: kept)] }
        == ["subscriber 1 was denied the kept events after #1"])
  }
}
