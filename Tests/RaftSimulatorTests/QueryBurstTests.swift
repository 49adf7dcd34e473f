import RaftEngine
import Testing

@testable import RaftFaultRun

@Suite("The concurrent queries of a fault run")
struct QueryBurstTests {
  private static let probe = Probe(first: 1, label: 1, form: .plain)

  /// The entries with these numbers, each by the write of the same number.
  private static func entries(_ numbers: [Int]) -> [JournalEntry] {
    numbers.map { number in
      var entry = JournalEntry(kind: .cancel, write: number, timer: 0)
      entry.number = number
      return entry
    }
  }

  private static func outcome(of probe: Probe, _ numbers: [Int])
    -> Result<Probe.Reading, Probe.Failure>
  {
    Result { () throws(Probe.Failure) in try probe.result(with: Self.entries(numbers)) }
  }

  /// The history after a probe that was called when two writes were acknowledged; a third is in doubt.
  private static func history(after outcome: Result<Probe.Reading, Probe.Failure>, of probe: Probe)
    -> JournalHistory
  {
    var history = JournalHistory()
    history.writes = [1: .acknowledged(number: 1), 2: .acknowledged(number: 2), 3: .inDoubt]
    history.highestSeen = 2
    history.receive(outcome, of: probe, calledAfter: 2)
    return history
  }

  @Test(
    "A query may see a write in doubt, which later ones must see too",
    arguments: Probe.Form.allCases, [[1, 2], [1, 2, 3]])
  func valid(form: Probe.Form, numbers: [Int]) {
    let probe = Probe(first: 1, label: 1, form: form)
    let history: JournalHistory = Self.history(after: Self.outcome(of: probe, numbers), of: probe)
    #expect(history.errors == [])
    #expect(history.highestSeen == numbers.last)
    #expect(history.reads == Set(Self.entries(numbers)))
  }

  @Test(
    "A result or an error that is stale, early or has a gap is found",
    arguments: Probe.Form.allCases)
  func wrongStates(form: Probe.Form) {
    let probe = Probe(first: 1, label: 1, form: form)
    func errors(_ numbers: [Int]) -> [String] {
      Self.history(after: Self.outcome(of: probe, numbers), of: probe).errors
    }
    #expect(errors([]) == ["not linearizable: \(probe) lacks #2"])
    #expect(errors([1]) == ["not linearizable: \(probe) lacks #2"])
    #expect(
      errors([1, 2, 3, 4]) == [
        "not linearizable: \(probe) has #4 (cancel by write 4), which was not yet called"
      ])
    #expect(errors([1, 3]) == ["wrong result: that of \(probe) is incomplete"])
  }

  @Test("The result or the error of a neighbor is found", arguments: Probe.Form.allCases)
  func neighbors(form: Probe.Form) {
    let neighbor = Probe(first: 1, label: 2, form: form)
    #expect(
      Self.history(after: Self.outcome(of: neighbor, [1, 2]), of: Self.probe).errors == [
        "wrong result: plain query 1 from #1 has that of \(form) query 2 from #1"
      ])
  }

  @Test("A lost error and a shortened result are found")
  func incompleteOutcomes() {
    func errors(_ form: Probe.Form) -> [String] {
      let probe = Probe(first: 1, label: 1, form: form)
      let reading = Probe.Reading(probe: probe, entries: Self.entries([1, 2]), padding: "")
      return Self.history(after: .success(reading), of: probe).errors
    }
    #expect(errors(.failing) == ["wrong result: failing query 1 from #1 has no error"])
    #expect(errors(.large) == ["wrong result: that of large query 1 from #1 is incomplete"])
  }

  @Test("Each wave repeats a query of the last one, and twenty bursts have every form")
  func plans() {
    var random = SeededGenerator(seed: 1)
    let bursts: [QueryBurst] = (0..<20).map { _ in QueryBurst(from: 1, &random) }
    for burst in bursts {
      #expect(burst.waves.allSatisfy { !Set($0.probes).isDisjoint(with: burst.afterWrite) })
    }
    let probes: [Probe] = bursts.flatMap { $0.afterWrite + $0.waves.flatMap(\.probes) }
    #expect(Set(probes.map(\.form)) == Set(Probe.Form.allCases))
  }
}
