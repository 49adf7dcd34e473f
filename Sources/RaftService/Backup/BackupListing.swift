import Raft
import RaftCodec

/// The backups that a server last saw in its directory, in the form that its ``ListingFile``
/// stores.
struct BackupListing: Hashable, Sendable, Codable {
  private static let version: UInt8 = 1
  /// The number of newest names kept in each list, which suffices and keeps the file within one
  /// disk block.
  private static let nameCountMax: Int = 32

  /// The directory of the cluster's backups, whose last component is the cluster's ID.
  let directory: String
  /// The names of the complete backups, oldest first.
  let listed: [String]
  /// The names of the backups that were listed before all of them vanished.
  let vanished: [String]

  init(of directory: String, listed: [ScheduledBackup], vanished: [ScheduledBackup]) {
    self.directory = directory
    self.listed = listed.suffix(Self.nameCountMax).map(\.name)
    self.vanished = vanished.suffix(Self.nameCountMax).map(\.name)
  }

  /// Decodes a listing, or returns `nil` if the bytes are corrupt or of another version.
  init?(_ bytes: [UInt8]) {
    let body: [UInt8] = bytes.dropLast(4)
    guard body.first == Self.version, Self.sealed(body) == bytes,
      let listing = try? Array(body.dropFirst()).decoded(as: Self.self)
    else { return nil }
    self = listing
  }

  /// The encoded listing, with a version byte before it and a checksum after it.
  var bytes: [UInt8] { Self.sealed([Self.version] + [UInt8](encoding: self)) }

  private static func sealed(_ body: [UInt8]) -> [UInt8] {
    body + withUnsafeBytes(of: CRC32C.checksum(of: body).littleEndian, Array.init)
  }
}
