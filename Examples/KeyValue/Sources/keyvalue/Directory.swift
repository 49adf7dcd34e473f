import Foundation
import Raft
import RaftFiles

/// A directory of files that each hold one `Codable` value, with a queue for the calls that block.
///
/// A file is written under another name, synced and renamed, so a crash leaves all of it or nothing. A wrong
/// checksum is therefore always corruption, and never an unfinished write.
struct Directory: Sendable {
  let queue = DispatchQueue(label: "directory")
  private let fileSystem: any FileSystem
  private let path: String

  /// Creates the directory if it is missing.
  init(_ path: String, on fileSystem: any FileSystem) throws(StorageError) {
    self.fileSystem = fileSystem
    self.path = path
    try Self.translating {
      try fileSystem.createDirectoryDurably(path)
      // A process that was killed may have renamed a file without making that durable.
      try fileSystem.syncDirectory(path)
    }
  }

  /// Runs the body on the queue, after all earlier work.
  func onQueue<Value: Sendable>(
    _ body: @escaping @Sendable () throws(StorageError) -> Value
  ) async throws(StorageError) -> Value {
    let result: Result<Value, StorageError> = await withCheckedContinuation { continuation in
      self.queue.async { continuation.resume(returning: Result(catching: body)) }
    }
    return try result.get()
  }

  func names() throws(StorageError) -> [String] {
    try Self.translating { try self.fileSystem.names(in: self.path) }
  }

  /// Replaces a file, and returns when that is durable.
  func write(_ value: some Encodable, to name: String) throws(StorageError) {
    try Self.translating {
      let body = [UInt8](try JSONEncoder().encode(value))
      try self.fileSystem.replaceFile(at: "\(self.path)/\(name)", with: Self.checksum(body) + body)
    }
  }

  /// The value in a file; `nil` if there is no such file.
  func read<Value: Decodable>(_ name: String) throws(StorageError) -> Value? {
    let file: String = "\(self.path)/\(name)"
    return try Self.translating {
      guard try self.fileSystem.status(of: file) != nil else { return nil }
      let bytes: [UInt8] = try self.fileSystem.readFile(at: file)
      let body = [UInt8](bytes.dropFirst(8))
      guard bytes.starts(with: Self.checksum(body)) else {
        throw StorageError(.corrupted, "\(file) has a wrong checksum")
      }
      return try JSONDecoder().decode(Value.self, from: Data(body))
    }
  }

  func remove(_ name: String) throws(StorageError) {
    try Self.translating { try self.fileSystem.remove("\(self.path)/\(name)") }
  }

  /// The 8 bytes of FNV-1a.
  private static func checksum(_ bytes: [UInt8]) -> [UInt8] {
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
    return withUnsafeBytes(of: hash.littleEndian) { [UInt8]($0) }
  }

  /// Gives each error of the body the kind by which a node handles it.
  private static func translating<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
    do {
      return try body()
    } catch let error as StorageError {
      throw error
    } catch let error as FileError {
      throw StorageError(error.code == .noSpace ? .full : .io, "\(error)")
    } catch {
      throw StorageError(.foreign, "another version of this program wrote the data: \(error)")
    }
  }
}
