internal import CRaftChecksum

/// CRC-32C (Castagnoli), the checksum of all formats; uses the processor's instruction if there is
/// one.
///
/// It finds every change within 32 consecutive bits and misses one in four billion others. It
/// protects against accidents, not against attacks.
public enum CRC32C {
  /// The checksum of zero bytes.
  public static let empty: UInt32 = 0

  /// The checksum of these bytes, or of earlier bytes followed by these.
  ///
  /// `checksum(of: b, after: checksum(of: a))` is the checksum of a and b together.
  public static func checksum(
    of bytes: UnsafeRawBufferPointer, after earlier: UInt32 = CRC32C.empty
  ) -> UInt32 {
    raft_crc32c(earlier, bytes.baseAddress, bytes.count)
  }

  /// The checksum of these bytes, or of earlier bytes followed by these.
  public static func checksum(
    of bytes: [UInt8], after earlier: UInt32 = CRC32C.empty
  ) -> UInt32 {
    bytes.withUnsafeBytes { self.checksum(of: $0, after: earlier) }
  }

  /// The checksum of the bytes in this range, or of earlier bytes followed by these.
  ///
  /// - Precondition: the array contains the range.
  public static func checksum(
    of bytes: [UInt8], in range: Range<Int>, after earlier: UInt32 = CRC32C.empty
  ) -> UInt32 {
    bytes.withUnsafeBytes {
      self.checksum(of: UnsafeRawBufferPointer(rebasing: $0[range]), after: earlier)
    }
  }

  /// The checksum of a number's eight bytes, least significant first.
  static func checksum(of number: UInt64, after earlier: UInt32 = CRC32C.empty) -> UInt32 {
    withUnsafeBytes(of: number.littleEndian) { self.checksum(of: $0, after: earlier) }
  }

  /// The checksum without the processor's instruction.
  static func portableChecksum(
    of bytes: UnsafeRawBufferPointer, after earlier: UInt32 = CRC32C.empty
  ) -> UInt32 {
    raft_crc32c_portable(earlier, bytes.baseAddress, bytes.count)
  }
}
