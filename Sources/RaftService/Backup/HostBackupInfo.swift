public import Raft
import RaftCluster
import RaftCodec
import RaftFiles

/// The description of a host's backup: a directory with a manifest, and a backup file for each group.
public struct HostBackupInfo: Hashable, Sendable, Codable, CustomStringConvertible {
  /// A group in the backup.
  public struct Group: Hashable, Sendable, Codable {
    /// The name of the group.
    public let name: String
    /// The description of its file.
    public internal(set) var backup: BackupInfo
    /// Names the file, since the name of a group may be no file name.
    let number: UInt64

    /// The name of its file in the backup's directory.
    public var file: String { Self.file(self.number) }

    static func file(_ number: UInt64) -> String { "\(number).backup" }

    /// `nil` unless the name is exactly that of a group's file.
    static func number(ofFile name: String) -> UInt64? {
      UInt64(name.prefix { $0 != "." }).flatMap { Self.file($0) == name ? $0 : nil }
    }
  }

  /// The byte 0xF5, then `HBK`.
  private static let magic: [UInt8] = [0xF5, 0x48, 0x42, 0x4B]
  /// Only an incomplete backup has this version, so that no earlier release takes it for a whole one.
  static let version: UInt8 = 2
  static let fileName = "manifest"
  /// A longer manifest is not read; this has room for half a million groups.
  private static let manifestBytesMax: Int = 256 << 20

  /// The cluster of the hosts.
  public let cluster: ClusterID?
  /// The server that listed the groups.
  public let node: NodeID
  /// When it began, by that server's clock.
  public let createdAt: Timestamp
  /// The version of the state machine that a host needs to restore it.
  public internal(set) var machineVersion: Int
  /// The groups, sorted by name.
  public internal(set) var groups: [Group]
  /// The sorted names of the groups that could not be copied; `nil` if the backup is complete.
  var missing: [String]?

  private var version: UInt8 { self.missing == nil ? 1 : Self.version }

  /// The length of all files of groups.
  public var byteCount: UInt64 { self.groups.reduce(0) { $0 &+ $1.backup.byteCount } }

  /// One line for people.
  public var description: String {
    let short = self.groups.count { $0.backup.unappliedCount != nil }
    let kind = self.groups.contains(where: \.backup.isLocal) ? "local backup" : "backup"
    return """
      \(kind) of \(self.groups.count) \(self.groups.count == 1 ? "group" : "groups") at version \
      \(self.machineVersion) of cluster \(self.cluster?.description ?? "unknown"), made by node \
      \(self.node) at \(self.createdAt.dateText), \(self.byteCount) bytes
      """
        + (short == 0
          ? "" : "; \(short) of them lack logged entries, which may be acknowledged writes")
  }

  /// Reads a whole backup in bounded memory, checks it, and describes it.
  ///
  /// - Throws: The errors of ``BackupInfo/verify(_:)``, for the manifest or the first faulty group;
  ///   the kind `corrupted` also if the backup is incomplete.
  @discardableResult
  public static func verify(_ path: String) async throws(StorageError) -> HostBackupInfo {
    let info = try await Self.read(path)
    for group in info.groups { _ = try await group.verifiedFile(in: path) }
    guard let missing = info.missing else { return info }
    throw StorageError(
      .corrupted,
      "the backup \(path) is incomplete: it lacks \(HostBackupError.list(missing)); "
        + "'raftctl backup restore' restores its other groups, which are intact")
  }

  /// The verified file of one group in a backup, as for ``RaftHost/createGroup(_:restoring:within:)``.
  ///
  /// - Throws: `StorageError`, of the kind `missing` if the backup has no such group.
  public static func file(of group: String, in path: String) async throws(StorageError) -> String {
    guard let found = try await Self.read(path).groups.first(where: { $0.name == group }) else {
      throw StorageError(.missing, "the backup \(path) has no group '\(group)'")
    }
    return try await found.verifiedFile(in: path)
  }

  /// Whether the path is a directory, and so no backup of a single server.
  package static func isDirectory(_ path: String) async -> Bool {
    (try? await BackupVolume.of(path).run { try $0.status(of: path)?.kind }) == .directory
  }

  /// Reads only the manifest.
  package static func read(_ path: String, on volume: BackupVolume? = nil)
    async throws(StorageError) -> HostBackupInfo
  {
    let manifest = FilePath.joining(path, Self.fileName)
    let (kind, bytes) = try await (volume ?? .of(path)).run { files in
      let kind = try files.status(of: path)?.kind
      let status: FileStatus? = kind == .directory ? try files.status(of: manifest) : nil
      guard status?.size ?? 0 <= Self.manifestBytesMax else {
        throw StorageError(.corrupted, "the manifest \(manifest) is corrupt: it is too long")
      }
      return (kind, status?.kind == .file ? try files.readFile(at: manifest) : nil)
    }
    guard kind != nil else { throw StorageError(.missing, "the backup \(path) does not exist") }
    guard let bytes else {
      throw StorageError(.foreign, "\(path) is not the backup of a host: it has no manifest")
    }
    return try HostBackupInfo(manifest: bytes, at: manifest)
  }

  var manifest: [UInt8] {
    var (writer, stored) = (ByteWriter(), self)
    // The files do not record it, and must match their descriptions.
    for index in stored.groups.indices { stored.groups[index].backup.unappliedCount = nil }
    writer.write(bytes: Self.magic + [self.version] + [UInt8](encoding: stored))
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.takeBytes()
  }
}

extension HostBackupInfo {
  /// Writes a directory under a temporary name, and renames it when `copy` has added the verified groups.
  ///
  /// If only some groups fail, the others are kept as an incomplete backup, by default at the same path.
  func write(
    to path: String, ifIncomplete other: String? = nil, on volume: BackupVolume,
    copy: (_ directory: String) async throws -> ([Group], HostBackupError?)
  ) async throws -> HostBackupInfo {
    var info = self
    let (parent, whole) = (FilePath.parent(of: path), try await Backup.unusedPath(path, on: volume))
    let draft = Backup.draft(of: whole)
    try await Backup.createDirectory(draft, on: volume)
    do {
      var failure: HostBackupError?
      (info.groups, failure) = try await copy(draft)
      if let failure, info.groups.isEmpty { throw failure }
      info.missing = failure?.names
      info.machineVersion = info.groups.map(\.backup.machineVersion).reduce(
        info.machineVersion, max)
      let (manifest, target) = (info.manifest, failure == nil ? whole : other ?? whole)
      try await volume.run { files in
        let file = FilePath.joining(draft, HostBackupInfo.fileName)
        try files.replaceFile(at: file, with: manifest)
        _ = try HostBackupInfo(manifest: files.readFile(at: file), at: file)
        try files.renameDirectory(draft, to: target)
        try files.syncDirectory(parent)
      }
      await Backup.removeDrafts(of: whole, on: volume)
      failure?.incompleteBackup = target
      if let failure { throw failure }
      return info
    } catch {
      await volume.cleanUp { files in
        // Only one of two renames succeeds, so nothing is deleted from a backup that has its name.
        let rest = Backup.draft(of: whole)
        try files.renameDirectory(draft, to: rest)
        try files.removeAll(rest)
      }
      throw error
    }
  }

  init(manifest bytes: [UInt8], at path: String) throws(StorageError) {
    guard Self.magic.starts(with: bytes.prefix(Self.magic.count)) else {
      throw StorageError(.foreign, "\(path) is not the manifest of a backup")
    }
    let corrupt = StorageError(.corrupted, "the manifest \(path) is truncated or corrupt")
    let (start, end) = (Self.magic.count + 1, bytes.count - 4)
    guard start <= end else { throw corrupt }
    var trailer = ByteReader(bytes, in: end..<bytes.count)
    guard (try? trailer.readUInt32("the checksum")) == CRC32C.checksum(of: bytes, in: 0..<end)
    else { throw corrupt }
    guard (1...Self.version).contains(bytes[start - 1]) else {
      throw StorageError(.foreign, "the manifest \(path) has a newer format")
    }
    guard let info = try? Array(bytes[start..<end]).decoded(as: Self.self),
      info.version == bytes[start - 1],
      case let names = info.groups.map(\.name) + (info.missing ?? []),
      Set(names).count == names.count,
      names.allSatisfy({ (try? RaftHost<GroupRegistry>.check($0)) != nil })
    else { throw corrupt }
    self = info
  }
}

extension HostBackupInfo.Group {
  /// The path of the group's file, if that is intact and the one that the manifest describes.
  func verifiedFile(in directory: String) async throws(StorageError) -> String {
    let path = FilePath.joining(directory, self.file)
    do throws(StorageError) {
      guard try await BackupFile(verifying: path, on: .of(directory)).info == self.backup else {
        throw StorageError(.corrupted, "\(path) belongs to another group or backup")
      }
      return path
    } catch {
      // The backup exists, so a missing file is corruption.
      throw StorageError(
        error.kind == .missing ? .corrupted : error.kind, "group '\(self.name)': \(error.message)")
    }
  }
}

/// The groups that a backup or a restore of a host has failed for.
public struct HostBackupError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The reason for each group, by its name.
  public internal(set) var groups: [String: String]
  /// The groups that were not tried, since many others had not responded.
  public internal(set) var untried: [String]
  /// The path of the incomplete backup that has the other groups, if one was written.
  public internal(set) var incompleteBackup: String?

  var names: [String] { (self.groups.keys + self.untried).sorted() }

  /// The first hundred names, and the first three reasons.
  public var description: String {
    "\(self.groups.count) \(self.groups.count == 1 ? "group has" : "groups have") failed: "
      + Self.list(self.groups.keys.sorted(), reasons: self.groups)
      + (self.untried.isEmpty ? "" : "; \(self.untried.count) more were not tried")
      + (self.incompleteBackup.map { "; the others are in the incomplete backup \($0)" } ?? "")
  }

  static func list(_ names: [String], reasons: [String: String] = [:]) -> String {
    let listed = names.prefix(100).enumerated().map { index, name in
      "'\(name)'" + (reasons[name].flatMap { index < 3 ? " (\($0))" : nil } ?? "")
    }
    return listed.joined(separator: ", ") + (names.count > listed.count ? ", and others" : "")
  }
}
