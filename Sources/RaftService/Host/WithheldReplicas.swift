import Raft
import RaftConcurrency
import RaftFiles

/// The replicas of a host that run, but get no requests, run no hooks and are not archived.
///
/// While a group is being replaced, its successor has the same name but must not serve yet. The
/// registry knows that, but after a restart the stored replicas start without it. An empty marker
/// file therefore identifies each such replica.
///
/// The marker is durable before the replica is created, and is removed only when the registry has
/// put the group into service. No restart can thus expose a successor early, and a leftover marker
/// only makes its replica wait for the registry.
final class WithheldReplicas: Sendable {
  private static let prefix: String = "WITHHELD-"

  private let directory: String
  private let options: RaftHostOptions
  private let numbers = Guarded<Set<UInt64>>([])

  init(in directory: String, _ options: RaftHostOptions) {
    self.directory = directory
    self.options = options
  }

  func contains(_ number: UInt64) -> Bool { self.numbers.withLock { $0.contains(number) } }

  /// Reads the markers of the stored replicas, and deletes any others.
  func load(for stored: [UInt64]) async {
    let names: [String]? = try? await self.options.withFiles { try $0.names(in: self.directory) }
    // If the markers cannot be listed, withhold all replicas until the registry releases them.
    let marked: [UInt64] =
      names?.filter { $0.hasPrefix(Self.prefix) }
      .compactMap { UInt64($0.dropFirst(Self.prefix.count)) } ?? stored
    self.numbers.withLock { $0 = Set(marked) }
    for number in Set(marked).subtracting(stored).sorted() { await self.remove(number) }
  }

  /// Durably marks a replica as withheld; call it before the replica is created.
  func insert(_ number: UInt64) async throws {
    self.numbers.withLock { _ = $0.insert(number) }
    try await self.options.withFiles { files in
      try files.open(Self.path(of: number, in: self.directory), .createIfMissing).sync()
      try files.syncDirectory(self.directory)
    }
  }

  /// Removes the marker of a replica, and returns whether the replica was withheld.
  @discardableResult
  func remove(_ number: UInt64) async -> Bool {
    guard self.contains(number) else { return false }
    try? await self.options.withFiles { files in
      try files.remove(Self.path(of: number, in: self.directory))
      try files.syncDirectory(self.directory)
    }
    self.numbers.withLock { _ = $0.remove(number) }
    return true
  }

  /// Returns the path of a replica's marker in the directory of the shared log.
  static func path(of number: UInt64, in directory: String) -> String {
    FilePath.joining(directory, "\(Self.prefix)\(number)")
  }
}
