import RaftTransportTesting
import TestPace
import Testing

@Suite("The suite finds what is wrong with a transport", .realTime, .timeLimit(.minutes(10)))
struct FaultTests {
  @Test("The transport without a fault keeps the rule", arguments: TransportSuite.cases)
  func conforms(_ rule: TransportCase) async throws {
    try await rule.run(
      against: FaultyTransports(fault: nil), waitingAtMost: .generous)
  }

  @Test("The fault is found", arguments: Fault.allCases)
  func finds(_ fault: Fault) async {
    let finding = await FaultyTransports(fault: fault).finding(of: fault.finder)
    #expect(finding?.caseName == fault.finder)
  }

  @Test("Every case finds a fault, and has a name of its own")
  func casesAreNeeded() {
    let names = TransportSuite.cases.map(\.name)
    #expect(Set(names).count == names.count)
    #expect(Set(names) == Set(Fault.allCases.map(\.finder)))
  }

  @Test("A finding says which rule is broken, and how")
  func explains() async {
    let finding = await FaultyTransports(fault: .losesThePolicyOfReads)
      .finding(of: Fault.losesThePolicyOfReads.finder, waitingAtMost: .generous)
    #expect(
      finding?.description == """
        The question for a read and its answer arrive unchanged, if the transport has it: violated
          contract: Messages may be lost, duplicated, late and out of order, but not changed
          expected: question for a read: ReadBarrierRequest(acceptsLease: true)
          found:    question for a read: ReadBarrierRequest(acceptsLease: false)
        """)
  }
}
