import RaftCommandLine
import Testing

@testable import raft_endurance

@Suite("The verdict of an endurance run")
struct VerdictTests {
  /// A record of 300 rounds in which nothing grows unless an argument says so.
  private static func record(
    leaking leak: (resource: Resource, perRound: Double)? = nil,
    milliseconds: (_ round: Int) -> Int = { _ in 100 }, ratios: [Double] = [1]
  ) -> TrialRecord {
    var record = TrialRecord(kind: .sqliteServers, elder: .leader)
    for round in 0..<300 {
      var levels = Dictionary(uniqueKeysWithValues: Resource.allCases.map { ($0, 50.0) })
      if let leak { levels[leak.resource] = 50 + leak.perRound * Double(round) }
      record.samples.append(
        Sample(levels: levels, processorTime: .milliseconds(milliseconds(round))))
    }
    for ratio in ratios { record.comparison.add(old: .seconds(ratio), young: .seconds(1)) }
    return record
  }

  @Test("A process that stays as it is passes")
  func flat() {
    #expect(Self.record().findings == [])
  }

  @Test("Each resource fails just above its allowance", arguments: Resource.allCases)
  func allowances(resource: Resource) {
    // The trend spans the 200 rounds after the warm-up.
    let perRound = resource.allowance(at: 50) / 200
    #expect(Self.record(leaking: (resource, 0.95 * perRound)).findings == [])
    let findings = Self.record(leaking: (resource, 1.05 * perRound)).findings
    #expect(findings.count == 1)
    #expect(
      findings.allSatisfy { $0.hasPrefix("sqlite-servers leader: \(resource.rawValue) rose by") })
  }

  @Test("A large level may rise by a tenth")
  func largeLevel() {
    #expect(Resource.heap.allowance(at: 100_000_000) == 10_000_000)
  }

  @Test("An old process may cost 1.1 times the CPU of a young one, in most pairs of rounds")
  func cost() {
    #expect(Self.record(ratios: [1.09, 1.09, 5]).findings == [])
    #expect(
      Self.record(ratios: [0.2, 1.12, 1.12]).findings == [
        "sqlite-servers leader: a call costs 1.12 times the CPU that it costs a young process, "
          + "and may cost 1.1 times"
      ])
  }

  @Test("A computer that gets busy fails no run, but the report has the plain ratio")
  func busyComputer() {
    let report = EnduranceReport(records: [Self.record(milliseconds: { $0 < 270 ? 100 : 150 })])
    #expect(report.findings == [])
    #expect(report.text.contains("us in the last: 1.50 times"))
    #expect(report.text.contains("outlived 150000 separate commits"))
  }

  @Test("What was not measured does not pass")
  func missingFigures() {
    let record = TrialRecord(kind: .memoryHosts, elder: .follower)
    #expect(record.findings.count == Resource.allCases.count + 1)
  }

  @Test("The charts show each figure of each cluster, also of one that failed at its start")
  func charts() throws {
    let leaking = Self.record(leaking: (.descriptors, 1))
    let failed = Elder.allCases.map { TrialRecord(kind: .memoryHosts, elder: $0) }
    let charts = EnduranceReport(records: [leaking] + failed).charts
    #expect(charts.count == 2 * (Resource.allCases.count + 1))
    #expect(charts.last?.curves.map(\.name) == ["memory-hosts"])
    let chart = try #require(charts.first { $0.title.hasSuffix("descriptors") })
    #expect(chart.curves.map(\.name) == ["sqlite-servers", "memory-hosts"])
    #expect(chart.curves[0].values.first == 51 && chart.curves[0].values.last == 348)
    #expect(chart.labels.last == "300")
    let end = try #require(chart.curves[0].indices?.last)
    #expect(abs(end - Double(chart.labels.count - 1)) < 0.001)
    #expect(Chart.svg(charts).contains("<polyline"))
  }
}
