import RaftService
import RaftSessions
import RaftTesting
import Testing

@testable import raft_freeze

@Suite("The sessions that each release has stored")
struct StoredSessionsTests {
  private typealias Cluster = TestCluster<RaftServer<SessionHistory.Machine>>

  @Test("They open whole, recognize retries under both versions, and go on", arguments: Release.all)
  func sessions(of release: Release) async throws {
    try await release.unpack("sessions") { layout in
      let report = try Layout.load(SessionReport.self, from: layout.report)
      try await RaftServer.stage(machine: { _ in SessionMachine(CommandJournal()) }) { cluster in
        cluster.setClocks(soonAfter: report.time)
        try await cluster.start(from: layout)
        try await Self.compare(cluster, with: report, "after the first start")
        #expect(cluster.unexpectedErrors == [])

        try await cluster.leader.node.raiseMachineVersion(to: 2)
        try await Self.compare(cluster, with: report, "under version 2")

        let extended = try await Self.write(to: cluster, after: report)
        try await cluster.restartAll(crashing: true)
        try await Self.compare(cluster, with: extended, "after a crash")
        try await cluster.buildSnapshots()
        try await cluster.restartAll(crashing: false)
        try await Self.compare(cluster, with: extended, "after a restart from new snapshots")
      }
    }
  }

  /// Retries each command of the open session, tries the closed one, and compares every replica.
  private static func compare(_ cluster: Cluster, with report: SessionReport, _ stage: Comment)
    async throws
  {
    let node = try await cluster.leader.node
    for (index, round) in Round.allCases.enumerated() {
      let retry = SessionHistory.command(of: round, in: SessionID(report.openSession))
      #expect(try await node.write(retry).lineNumber == index + 1, stage)
    }
    let late = SessionHistory.command(of: .late, in: SessionID(report.closedSession))
    #expect(try await node.write(late).refusal == .unknownSession, stage)
    for id in cluster.ids {
      #expect(try await cluster[id].read { $0.machine.contents } == report.contents, stage)
    }
  }

  /// Writes the open session's next command, and returns the report with its line.
  private static func write(to cluster: Cluster, after report: SessionReport) async throws
    -> SessionReport
  {
    let count = report.contents.lines.count
    let location = SessionCommand<Entry>.Place(
      SessionID(report.openSession), serial: UInt64(count), settled: 0)
    let leader = try await cluster.leader
    let response = try await leader.node.write(.once(Entry("new note", .note(.sample)), location))
    #expect(response.lineNumber == count + 1)
    var extended = report
    extended.contents = try await leader.read { $0.machine.contents }
    #expect(extended.contents.lines.dropLast() == report.contents.lines[...])
    #expect(extended.contents.extras == report.contents.extras + [Details.sample.description])
    return extended
  }
}

extension SessionResponse<Int?> {
  fileprivate var lineNumber: Int? {
    if case .done(let number) = self { number } else { nil }
  }

  fileprivate var refusal: SessionRefusal? {
    if case .refused(let refusal) = self { refusal } else { nil }
  }
}
