/// Copies the finished files of a ``BackupSchedule`` from a server to other storage, such as a
/// bucket.
///
/// An upload must return only when the file is stored under its name, and throw otherwise. A failed
/// upload is retried and reported, and does not delay writes. One that takes too long is cancelled.
///
/// A server uploads several files at once, and may upload a file more than once. A given name
/// always has the same content, whichever server uploads it. The library never lists or deletes
/// what it has uploaded.
public struct BackupUpload: Hashable, Sendable {
  /// A finished file of a backup or of the archived log.
  public struct File: Hashable, Sendable {
    /// The name to store it under, which is its path below ``BackupSchedule/directory``.
    ///
    /// It has only ASCII letters, digits, `-`, `.` and `/`. Files that are copied back under these
    /// names form a directory from which ``LogArchive`` restores.
    public let name: String
    /// The path to read it from; the upload must not change, move or delete the file.
    public let path: String
    /// The length of the file.
    public let byteCount: Int

    /// Creates the description of a file, for example to test an upload.
    public init(name: String, path: String, byteCount: Int) {
      self.name = name
      self.path = path
      self.byteCount = byteCount
    }
  }

  /// The value by which uploads are compared, since closures cannot be.
  enum Identity: Hashable, Sendable {
    /// A random number, which copies of the value share.
    case closure(UInt64)
    case command([String])
  }

  let identity: Identity
  /// How many files one call of ``perform`` takes.
  let fileCountMax: Int
  let perform: @Sendable ([File]) async throws -> Void

  /// Creates an upload that calls a closure for each file.
  public init(_ perform: @escaping @Sendable (File) async throws -> Void) {
    self.init(.closure(.random(in: 0 ... .max)), fileCountMax: 1) { try await perform($0[0]) }
  }

  init(
    _ identity: Identity, fileCountMax: Int,
    perform: @escaping @Sendable ([File]) async throws -> Void
  ) {
    self.identity = identity
    self.fileCountMax = fileCountMax
    self.perform = perform
  }

  /// Whether both run the same command, or are copies of one upload with a closure.
  public static func == (left: Self, right: Self) -> Bool { left.identity == right.identity }

  /// Hashes what `==` compares.
  public func hash(into hasher: inout Hasher) { hasher.combine(self.identity) }
}
