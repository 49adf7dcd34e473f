import TestPace
import Testing

@testable import RaftSimulator

@Suite("Shrinking", .longRun)
struct ShrinkingTests {
  /// Runs in which a crash of everything after the disk of a leader stalled is a violation.
  private static func run(_ scenario: Scenario) -> SimulationReport {
    var simulation = Simulation(scenario)
    var hasStalled = false
    simulation.onFault = { fault, number throws(Finding) in
      if fault == .stallLeaderDisk { hasStalled = true }
      guard hasStalled, fault == .crashAll else { return }
      throw Finding(.committedNeverLost, "planted: fault \(number) after a stall")
    }
    return simulation.run()
  }

  @Test("A planted pair of faults is all that is left, and its scenario runs into it again")
  func plantedPair() throws {
    // Shrinking tries only the next seeds, and these need not have the pair on a single node.
    let found = Seeds.first(with: "the planted pair, shrunk to one node") { seed -> Violation? in
      guard let violation = Self.run(Scenario(seed: seed, steps: 1500)).violation else {
        return nil
      }
      let smallest = Shrinking(violation, attempts: 12, run: Self.run).smallest()
      return smallest.scenario.nodeCount == 1 ? smallest : nil
    }
    let smallest = try #require(found)
    #expect(smallest.property == .committedNeverLost)
    let again = Self.run(smallest.scenario)
    #expect(again.violation == smallest)
    let count = again.pieces[.fault]
    let kept = (1...count).filter { smallest.scenario.faults.admits($0) }
    #expect(kept.count == 2)
    for number in kept {
      var fewer = smallest.scenario
      fewer.faults = .only(NumberSet(kept.filter { $0 != number }))
      #expect(Self.run(fewer).violation == nil)
    }
    // Clients had nothing to do with it.
    let requests = again.pieces[.request]
    #expect((1..<(requests + 1)).allSatisfy { !smallest.scenario.requests.admits($0) })
  }

  @Test("What is left out changes no other fault")
  func independence() throws {
    func kinds(_ seed: UInt64, _ faults: Selection) -> [Int: Fault] {
      var scenario = Scenario(seed: seed, steps: TestDepth.count(8000, sample: 3000))
      scenario.faults = faults
      var simulation = Simulation(scenario)
      var kinds: [Int: Fault] = [:]
      simulation.onFault = { fault, number throws(Finding) in kinds[number] = fault }
      #expect(simulation.run().violation == nil)
      return kinds
    }
    // A run with fewer faults has other steps, and may end before the ninth.
    let found = Seeds.first(with: "nine faults") { seed -> (UInt64, [Int: Fault], [Int: Fault])? in
      let (all, some) = (kinds(seed, .all), kinds(seed, .only(NumberSet([2, 5, 9]))))
      return all[9] == nil || some[9] == nil ? nil : (seed, all, some)
    }
    let (seed, all, some) = try #require(found)
    #expect(some.keys.sorted() == [2, 5, 9])
    for (number, fault) in some { #expect(all[number] == fault) }
    #expect(kinds(seed, .without(NumberSet(1...1000))).isEmpty)
  }

  @Test("The words of a scenario say what it leaves out")
  func words() {
    var scenario = Scenario(seed: 3, of: .nodes, profile: .disks, steps: 50, nodeCount: 2)
    scenario.faults = .only(NumberSet([3, 8]))
    scenario.requests = .without(NumberSet(7...12))
    #expect(
      scenario.arguments
        == "3 --node --profile disks --steps 50 --nodes 2 --only-faults 3,8 --without-calls 7-12")
  }
}
