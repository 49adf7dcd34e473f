/// A change of one byte that explains why a checksum is wrong.
///
/// Other corruption of *n* bytes looks like such a change in about *n* of 17 million cases. So only
/// short fields are corrected, and only if they can be decoded afterwards.
package struct ChangedByte: Hashable, Sendable {
  package let offset: Int
  /// The bits that differ.
  package let mask: UInt8

  /// Undoes eight steps of CRC-32C, by the highest byte of its register.
  private static let inverse: [UInt32] = (0..<256).map { (byte: UInt32) in
    var register: UInt32 = byte << 24
    for _ in 0..<8 { register = register >> 31 == 0 ? register << 1 : register << 1 ^ 0x05EC_76F1 }
    return register
  }

  /// All changes in a range after which its checksum differs in these bits.
  package static func all(in range: Range<Int>, difference: UInt32) -> [ChangedByte] {
    var (register, found) = (difference, [ChangedByte]())
    let inverse = Self.inverse
    for offset in range.reversed() where difference != 0 {
      register = register << 8 ^ inverse[Int(register >> 24)]
      if register < 256 { found.append(ChangedByte(offset: offset, mask: UInt8(register))) }
    }
    return found
  }

  /// Corrects bytes that end with their checksum, if exactly one change explains it.
  package static func undone(in bytes: [UInt8], salt: UInt64? = nil) -> [UInt8] {
    let end = max(0, bytes.count - 4)
    var reader = ByteReader(bytes, in: end..<bytes.count)
    guard let stated = try? reader.readUInt32("a checksum") else { return bytes }
    let start: UInt32 = salt.map { CRC32C.checksum(of: $0) } ?? CRC32C.empty
    let difference = stated ^ CRC32C.checksum(of: bytes, in: 0..<end, after: start)
    guard difference != 0 else { return bytes }
    var (bytes, found) = (bytes, Self.all(in: 0..<end, difference: difference))
    let index = difference.trailingZeroBitCount / 8
    if let mask = UInt8(exactly: difference >> (8 * index)) {
      found.append(ChangedByte(offset: end + index, mask: mask))
    }
    if found.count == 1 { bytes[found[0].offset] ^= found[0].mask }
    return bytes
  }
}
