import RaftStoreTesting
import TestPace
import Testing

@Suite("The suites find what is wrong with a store")
struct FaultTests {
  @Test(
    "A naive store without a fault keeps the rule",
    arguments: StoreTestSuite.cases(for: NaiveStores()))
  func conforms(_ rule: StoreCase) async throws {
    try await rule.examining(oneIn: TestDepth.count(1, sample: 29)).run(
      against: NaiveStores(), waitingAtMost: .generous)
  }

  @Test("The fault of a log store is found", arguments: LogFault.allCases)
  func findsLogFault(_ fault: LogFault) async {
    let finding = await NaiveStores(logFault: fault).finding(of: fault.finder)
    #expect(finding?.caseName == fault.finder)
  }

  @Test("The fault of a snapshot store is found", arguments: SnapshotFault.allCases)
  func findsSnapshotFault(_ fault: SnapshotFault) async {
    let finding = await NaiveStores(snapshotFault: fault).finding(of: fault.finder)
    #expect(finding?.caseName == fault.finder)
  }

  @Test("Real nodes find a fault, and say which step failed", arguments: ClusterSuite.cases)
  func realNodesFind(_ rule: StoreCase) async {
    let finding = await #expect(throws: StoreFinding.self) {
      try await rule.run(
        against: NaiveStores(snapshotFault: .forgetsWhenReopened), waitingAtMost: .generous)
    }
    #expect(finding?.expected.contains("has started again") == true)
    #expect(finding?.found.contains(" stopped: ") == true)
  }

  /// Without the cases that a naive store passes vacuously, and those whose real nodes a fault could trap.
  private static let singleRules: [StoreCase] = (StoreTestSuite.rules + StoreTestSuite.trials)
    .filter { !$0.name.contains("record of problems") }

  @Test(
    "The case finds some fault",
    arguments: Self.singleRules.sampled(oneIn: 5))
  func findsSomething(_ rule: StoreCase) async {
    for stores in self.faultyStores(for: rule)
    where await stores.finding(of: rule.name) != nil {
      return
    }
    Issue.record("no fault is found by it")
  }

  /// Stores with all faults that the case may find, the likeliest first.
  private func faultyStores(for rule: StoreCase) -> [NaiveStores] {
    let likely: [LogFault] = [
      .payloadsOfSevenBits, .truncationIsIgnored, .purgesOneTooFew, .nothingIsEverReported,
    ]
    let ofSnapshots = SnapshotFault.allCases.map { NaiveStores(snapshotFault: $0) }
    let ofLogs = LogFault.allCases.map { NaiveStores(logFault: $0) }
    let isOfSnapshots = SnapshotStoreSuite.cases.contains { $0.id == rule.id }
    return isOfSnapshots
      ? ofSnapshots : likely.map { NaiveStores(logFault: $0) } + ofSnapshots + ofLogs
  }

  @Test("Every case has a name of its own")
  func namesAreUnique() {
    let cases = StoreTestSuite.cases + StoreTestSuite.trials
    #expect(Set(cases.map(\.id)).count == cases.count)
  }

  @Test("A finding says which rule is broken, and how")
  func explains() async {
    let finding = await NaiveStores(logFault: .bornWithVote)
      .finding(of: "A fresh log store holds nothing but its incarnation")
    #expect(
      finding?.description == """
        A fresh log store holds nothing but its incarnation: violated
          contract: load returns what the store holds
          expected: vote: none
          found:    vote: T0-N0
        """)
  }
}
