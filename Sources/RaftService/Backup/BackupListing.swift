import Raft
import RaftCodec

/// What a server has last seen in its directory of backups, as its ``ListingFile`` stores it.
struct BackupListing: Hashable, Sendable, Codable {
  private static let version: UInt8 = 1
  /// The newest names of each list suffice, and keep the file within a block of the disk.
  private static let nameCountMax: Int = 32

  /// The directory of the cluster's backups, whose last component is the cluster's ID.
  let directory: String
  /// The names of the complete backups, oldest first.
  let listed: [String]
  /// The names of those that were there before they vanished.
  let vanished: [String]

  init(of directory: String, listed: [ScheduledBackup], vanished: [ScheduledBackup]) {
    self.directory = directory
    self.listed = listed.suffix(Self.nameCountMax).map(\.name)
    self.vanished = vanished.suffix(Self.nameCountMax).map(\.name)
  }

  /// Returns `nil` if the bytes are corrupt, or of another version.
  init?(_ bytes: [UInt8]) {
    let body: [UInt8] = bytes.dropLast(4)
    guard body.first == Self.version, Self.sealed(body) == bytes,
      let listing = try? Array(body.dropFirst()).decoded(as: Self.self)
    else { return nil }
    self = listing
  }

  var bytes: [UInt8] { Self.sealed([Self.version] + [UInt8](encoding: self)) }

  private static func sealed(_ body: [UInt8]) -> [UInt8] {
    body + withUnsafeBytes(of: CRC32C.checksum(of: body).littleEndian, Array.init)
  }
}
