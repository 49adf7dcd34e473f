import RaftConcurrency
import RaftFiles
import Testing

@testable import RaftService

/// A bucket in the directory of an ``ArchiveSite``, and a directory of backups for each server.
final class TestBucket: Sendable {
  /// How the bucket treats an upload.
  enum Mode {
    case works, fails, hangs
    /// It takes backups, but no files of the archived log.
    case failsForLog
  }

  /// Its root is the bucket.
  let site: ArchiveSite
  /// The names in the order of their uploads.
  let names = Guarded<[String]>([])
  private let mode = Guarded<Mode>(.works)
  private let files = SystemFileSystem()

  init() throws { self.site = try ArchiveSite() }

  func set(_ mode: Mode) { self.mode.withLock { $0 = mode } }

  func directory(of id: NodeID) -> String { "\(self.site.root)-of-\(id)" }

  /// The names of the files in the directory of a server that end with this text.
  func localNames(of id: NodeID, ending suffix: String) -> [String] {
    func all(in directory: String) -> [String] {
      ((try? ArchiveName.names(in: directory, self.files)) ?? []).flatMap { name in
        name.hasSuffix(suffix) ? [name] : all(in: "\(directory)/\(name)")
      }
    }
    return all(in: self.directory(of: id))
  }

  /// A schedule that archives the log each second.
  func schedule(of id: NodeID, every seconds: Int = 3600, keeping count: Int = 24) -> BackupSchedule
  {
    try? self.files.createDirectory(self.directory(of: id))
    return BackupSchedule(
      in: self.directory(of: id), every: .seconds(seconds), keeping: count, logEvery: .seconds(1)
    ) { try await self.put($0) }.withoutDailyBackups
  }

  private func put(_ file: BackupUpload.File) async throws {
    switch self.mode.withLock({ $0 }) {
    case .works: break
    case .fails: throw StorageError(.io, "the bucket is down")
    case .failsForLog:
      if file.name.contains("/log/") { throw StorageError(.io, "the bucket takes no log") }
    case .hangs:
      _ = await Promise<Void>().value()
      throw CancellationError()
    }
    let bytes: [UInt8] = try self.files.readFile(at: file.path)
    let path: String = "\(self.site.root)/\(file.name)"
    #expect(bytes.count == file.byteCount)
    #expect((try? self.files.readFile(at: path)) ?? bytes == bytes, "\(file.name) has changed")
    try self.files.createDirectory(FilePath.parent(of: path))
    try self.files.replaceFile(at: path, with: bytes)
    self.names.withLock { $0.append(file.name) }
  }
}
