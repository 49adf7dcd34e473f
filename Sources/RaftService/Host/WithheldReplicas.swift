import Raft
import RaftConcurrency
import RaftFiles

/// The replicas of a host that run, but must get neither requests nor hooks, and are not archived.
///
/// The successor of a group has that group's name while it is filled, and stored replicas start without
/// the registry. So an empty file marks each such replica. It is durable before the replica is created, and
/// removed when the registry has put the group into service. No restart can therefore expose a successor
/// early, and a file that is left over only makes its replica wait for the registry.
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

  /// Reads the marks of the stored replicas, and removes all others.
  func load(for stored: [UInt64]) async {
    let names: [String]? = try? await self.options.withFiles { try $0.names(in: self.directory) }
    // If the marks cannot be read, only the registry can say which replicas may serve.
    let marked: [UInt64] =
      names?.filter { $0.hasPrefix(Self.prefix) }
      .compactMap { UInt64($0.dropFirst(Self.prefix.count)) } ?? stored
    self.numbers.withLock { $0 = Set(marked) }
    for number in Set(marked).subtracting(stored).sorted() { await self.remove(number) }
  }

  /// Marks a replica that does not exist yet.
  func insert(_ number: UInt64) async throws {
    self.numbers.withLock { _ = $0.insert(number) }
    try await self.options.withFiles { files in
      try files.open(Self.path(of: number, in: self.directory), .createIfMissing).sync()
      try files.syncDirectory(self.directory)
    }
  }

  /// Returns whether the replica was withheld.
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

  /// The mark of a replica in the directory of a shared log.
  static func path(of number: UInt64, in directory: String) -> String {
    FilePath.joining(directory, "\(Self.prefix)\(number)")
  }
}
