package import Raft
internal import RaftCodec
internal import RaftFiles

extension StorageError {
  /// The error for a failed file operation.
  init(_ error: FileError) {
    switch error.code {
    case .noSpace: self.init(.full, error.description)
    case .locked(let holder):
      let process = holder.map { "process \($0)" } ?? "another process"
      self.init(
        .locked,
        "\(process) uses the store in \(FilePath.parent(of: error.path)): stop it first, or give "
          + "this node a directory of its own")
    case .closed: self.init(.closed, error.description)
    default: self.init(.io, error.description)
    }
  }

  /// The error for a file whose bytes cannot be decoded.
  init(_ error: CodecError, in path: String) {
    self =
      error.isFromNewerFormat
      ? .newerFormat(path, error.description) : .corrupt(path, error.description)
  }

  /// The error for a file that was changed after it was written.
  static func corrupt(_ path: String, _ what: String) -> StorageError {
    StorageError(.corrupted, Self.isCorrupt(path) + what + Self.advice)
  }

  /// The finding for bytes that were restored from their checksum.
  static func corrected(_ path: String, at offset: Int) -> StorageError {
    StorageError(.corrupted, "\(path) had a changed byte in the header or record at byte \(offset)")
  }

  /// The finding for bytes that were restored from what else is on the disk.
  static func restored(_ what: String) -> StorageError {
    StorageError(.corrupted, what + Self.restoredEnd)
  }

  /// Whether this is such a finding.
  package var isRestored: Bool { self.message.hasSuffix(Self.restoredEnd) }

  private static let restoredEnd = ", now restored"

  /// The finding for records that may be repaired.
  static func unreadable(_ path: String, at offsets: [Int]) -> StorageError {
    let list = offsets.prefix(8).map { "byte \($0)" }.joined(separator: ", ")
    return StorageError(.corrupted, "\(path) is corrupt at \(list)")
  }

  /// The same error without the advice to rebuild the node.
  var withoutRebuilding: StorageError {
    guard self.message.hasSuffix(Self.advice) else { return self }
    return StorageError(self.kind, String(self.message.dropLast(Self.advice.count)))
  }

  /// The part of the message that describes the corruption, without path and advice.
  func reason(of path: String) -> String {
    var message = self.message[...]
    if message.hasPrefix(Self.isCorrupt(path)) { message.removeFirst(Self.isCorrupt(path).count) }
    if message.hasSuffix(Self.advice) { message.removeLast(Self.advice.count) }
    return String(message)
  }

  private static func isCorrupt(_ path: String) -> String { "\(path) is corrupt: " }

  private static let advice =
    ". Unless this node repairs it, keep the directory as evidence, and rebuild the node from the "
    + "cluster under a new incarnation"

  /// The error for a file that only a newer version can read.
  static func newerFormat(_ path: String, _ what: String) -> StorageError {
    StorageError(.foreign, "\(path) was written by a newer version: \(what)")
  }
}

/// Runs file operations, and turns a `FileError` into a `StorageError`.
func onDisk<Value>(_ body: () throws(FileError) -> Value) throws(StorageError) -> Value {
  do throws(FileError) {
    return try body()
  } catch {
    throw StorageError(error)
  }
}
