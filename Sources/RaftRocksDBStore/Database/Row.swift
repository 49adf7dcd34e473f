#if RocksDB
internal import Raft
internal import RaftCodec

/// The format of a row: the value, followed by a checksum of key and value.
///
/// RocksDB has its own checksums on disk. These ones are checked when a row is read, and also
/// detect a value under a wrong key.
enum Row {
  private static let checksumSize = 4

  /// The row of a value.
  static func framed(_ value: [UInt8], under key: [UInt8]) -> [UInt8] {
    var writer = ByteWriter(reserving: value.count + Self.checksumSize)
    writer.write(bytes: value)
    writer.write(CRC32C.checksum(of: value, after: CRC32C.checksum(of: key)))
    return writer.takeBytes()
  }

  /// The value in a row.
  ///
  /// - Throws: `StorageError` of kind `corrupted` if the checksum is wrong.
  static func value(
    in row: UnsafeRawBufferPointer, under key: [UInt8], of table: Table, _ directory: String
  ) throws(StorageError) -> [UInt8] {
    let size = row.count - Self.checksumSize
    guard size >= 0 else {
      throw .corrupt(
        directory, "the row \(Self.text(key)) of table '\(table.name)' has \(row.count) bytes")
    }
    let value = UnsafeRawBufferPointer(rebasing: row[..<size])
    let stated = UInt32(
      littleEndian: row.loadUnaligned(fromByteOffset: size, as: UInt32.self))
    let computed = CRC32C.checksum(of: value, after: CRC32C.checksum(of: key))
    guard stated == computed else {
      throw .corrupt(
        directory,
        "the row \(Self.text(key)) of table '\(table.name)' has the checksum \(computed) and states "
          + "\(stated)")
    }
    return [UInt8](value)
  }

  /// A key for messages: as text if it is printable, otherwise in hexadecimal digits.
  static func text(_ key: [UInt8]) -> String {
    guard key.allSatisfy({ $0 > 32 && $0 < 127 }) else {
      return key.map { byte in
        let digits = String(byte, radix: 16)
        return digits.count == 1 ? "0" + digits : digits
      }.joined()
    }
    return "'\(String(decoding: key, as: UTF8.self))'"
  }

  /// A number as a key, so that keys ascend with numbers.
  static func key(_ number: UInt64) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) }
  }

  /// The number at this offset of a key; `nil` if the key is too short.
  static func number(at offset: Int = 0, in key: [UInt8]) -> UInt64? {
    guard key.count >= offset + 8 else { return nil }
    return key[offset..<(offset + 8)].reduce(0) { $0 << 8 | UInt64($1) }
  }
}
#endif
