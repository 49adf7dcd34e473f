import RaftFiles
import Testing

/// A release whose data is among the fixtures.
struct Release: Sendable, CustomTestStringConvertible {
  /// The directory that has one subdirectory for each release.
  static let fixtures: String = FilePath.joining(FilePath.parent(of: #filePath), "Fixtures")

  /// All of them; `FixtureTests` fails if one is missing.
  static let all: [Release] = ((try? SystemFileSystem().names(in: Self.fixtures)) ?? []).filter {
    !$0.hasPrefix(".")
  }.sorted()
    .map(Release.init)

  /// Such as `0.7.0`.
  let version: String

  var testDescription: String { self.version }

  /// Whether it has servers with peers, hosts, SQLite, keys, locks, backups and machine versions.
  var hasHosts: Bool { self.isAtLeast([0, 3]) }
  /// Whether it has operations with timers, effects and events, and backups of whole hosts.
  var hasOperations: Bool { self.isAtLeast([0, 4]) }
  /// Whether it has recurring timers, the options of effects, and the archive of the log.
  var hasOptions: Bool { self.isAtLeast([0, 6]) }
  /// Whether a completion learns more of its effect than a failure.
  var hasOutcomes: Bool { self.isAtLeast([0, 7]) }
  /// Whether its new clusters start at version 1 of the machine, whatever their servers support.
  var startsAtVersion1: Bool { !self.isAtLeast([0, 8]) }

  private func isAtLeast(_ numbers: [Int]) -> Bool {
    !self.version.split(separator: ".").compactMap { Int($0) }.lexicographicallyPrecedes(numbers)
  }
}
