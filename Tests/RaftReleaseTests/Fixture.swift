import RaftCommandLine
import RaftFiles
import RaftService
import TestPace
import Testing

@testable import raft_freeze

/// The files that one cluster of a release has left.
struct Fixture: Sendable, CustomTestStringConvertible {
  /// Where a cluster keeps its state; a build without the trait cannot open SQLite.
  enum Storage: String, CaseIterable {
    case memory
    #if SQLite
    case sqlite
    #endif
  }

  /// What the members of a cluster are.
  enum Members: String, CaseIterable {
    case servers, hosts
  }

  /// The fixtures that a `History` has written.
  static let all: [Fixture] = Release.all.filter(\.hasHosts).flatMap { release in
    Storage.allCases.flatMap { storage in
      Members.allCases.map { Fixture(release: release, storage: storage, members: $0) }
    }
  }

  let release: Release
  let storage: Storage
  let members: Members

  var testDescription: String { "\(self.release.version) \(self.storage)-\(self.members)" }

  /// Runs the body on a copy of the files.
  func unpack(_ body: (Layout) async throws -> Void) async throws {
    try await self.release.unpack("\(self.storage)-\(self.members)", body)
  }

  /// Runs a check on a copy of the files, with the application that has written them.
  func run(_ check: some FixtureCheck) async throws {
    switch (self.storage, self.release.hasOperations) {
    case (.memory, false): try await self.run(check, with: CommandJournal.self)
    case (.memory, true): try await self.run(check, with: OperationJournal.self)
    #if SQLite
    case (.sqlite, false): try await self.run(check, with: SQLCommandJournal.self)
    case (.sqlite, true): try await self.run(check, with: SQLOperationJournal.self)
    #endif
    }
  }

  private func run<Kind: Journal>(_ check: some FixtureCheck, with _: Kind.Type) async throws {
    try await self.unpack { layout in
      switch self.members {
      case .servers:
        try await check.run(Reopening<Kind, RaftServer>(release: self.release, layout: layout))
      case .hosts:
        try await check.run(Reopening<Kind, RaftHost>(release: self.release, layout: layout))
      }
    }
  }
}

/// The body of a test that is generic over the journal, and over servers and hosts.
protocol FixtureCheck {
  func run<Kind, Holder>(_ reopening: Reopening<Kind, Holder>) async throws
}

extension Release {
  /// Unpacks the files of one of its clusters into a temporary directory, for the time of the body.
  func unpack(_ cluster: String, _ body: (Layout) async throws -> Void) async throws {
    let root = makeTemporaryDirectory()
    defer { try? SystemFileSystem().removeAll(root) }
    let archive = "\(Self.fixtures)/\(self.version)/\(cluster).tar.gz"
    let tar = try PipedProcess("tar", ["-xzf", archive, "-C", root], .shared)
    _ = tar.readAll()
    try #require(tar.reap() == .exited(0), "\(archive) cannot be unpacked")
    try await body(Layout(root: root))
  }
}
