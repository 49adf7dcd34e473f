import RaftFiles
import Testing

@testable import raft_freeze

/// The other suites compare with the reports in the fixtures, so they show only what those contain.
@Suite("The fixtures of the releases")
struct FixtureTests {
  @Test("Each release that the changelog pins has fixtures, except the first, which has no servers")
  func releases() throws {
    let changelog = try SystemFileSystem().readFile(at: "\(Release.fixtures)/../../../CHANGELOG.md")
    let pinned = String(decoding: changelog, as: UTF8.self)
      .matches(of: /\n## ([0-9.]+)\n\nCommit `[0-9a-f]{40}`/).map { String($0.1) }
    #expect(pinned.sorted() == ["0.1.0"] + Release.all.map(\.version))
  }

  @Test("Each report has the writes of its rounds, and their pending work", arguments: Fixture.all)
  func reports(of fixture: Fixture) async throws {
    try await fixture.unpack { layout in
      for (path, rounds) in [(layout.backupReport, [.early]), (layout.report, Round.allCases)] {
        let report = try Layout.load(Report.self, from: path)
        #expect(report.rounds == rounds)
        #expect(report.replicas.count == (fixture.members == .hosts ? 2 : 1))
        for replica in report.replicas.values {
          let names = rounds.flatMap { Self.lines(of: $0, in: fixture) }
          #expect(replica.contents.lines.map(\.name).sorted() == names.sorted())
          #expect(replica.locks.count == rounds.count && replica.settings.count == rounds.count)
          let effects = rounds.flatMap { Self.effects(of: $0, in: fixture.release) }
          #expect(replica.effects.compactMap(\.text).sorted() == effects.sorted())
          #expect(replica.events.count == (fixture.release.hasOperations ? 2 * rounds.count : 0))
          for line in replica.contents.lines {
            let isRaised = line.name.hasPrefix("late") || !fixture.release.startsAtVersion1
            #expect(line.version == (isRaised ? 2 : 1))
          }
        }
      }
    }
  }

  private static func lines(of round: Round, in fixture: Fixture) -> [String] {
    // These releases keep what an operation in memory has changed before it fails.
    let keepsFailures: Bool = fixture.storage == .memory
    var names: [String] = [" note", " fenced note"] + (keepsFailures ? [" failure"] : [])
    if fixture.release.hasOperations {
      names +=
        ["", " due timer", " untried effect fails"] + (keepsFailures ? [" failing timer"] : [])
    }
    if fixture.release.hasOptions {
      names += ["", " order"] + (keepsFailures ? [" invalid plan"] : [])
    }
    if fixture.release.hasOutcomes { names += ["", " cancelled effect", " kept dead letter"] }
    return names.map { round.rawValue + $0 }
  }

  private static func effects(of round: Round, in release: Release) -> [String] {
    var names: [String] = release.hasOperations ? ["effect", "untried effect"] : []
    if release.hasOptions { names += ["payment", "spare effect", "dead letter", "reminder"] }
    if release.hasOutcomes { names += ["kept dead letter"] }
    return names.map { "\(round) \($0) fails" }
      + (release.hasOptions ? ["\(round) follow-up waits"] : [])
  }
}
