/// The error if bytes do not have the expected format.
///
/// Decoders throw this error for any invalid input and never trap. After an error the state of the
/// reader is undefined.
public struct CodecError: Error, Hashable, Sendable {
  /// What is wrong with the bytes.
  @nonexhaustive
  public enum Reason: Hashable, Sendable {
    /// The bytes end too early.
    case truncated(needed: Int, available: Int)
    /// Bytes are left after the last field that this version knows.
    case trailingBytes(Int)
    /// The bytes begin with another magic: they have another format.
    case wrongMagic(UInt32)
    /// The bytes have a format version that this build does not know.
    case unsupportedVersion(UInt32, newestKnown: UInt32)
    /// This build does not know the kind with this number.
    case unknownValue(UInt64)
    /// Bits that are reserved in this version are set.
    case reservedBits(UInt64)
    /// The bytes were changed after they were written.
    case wrongChecksum(stated: UInt32, computed: UInt32)
    /// A length exceeds the reader's limit.
    case tooLong(length: UInt64, maximum: UInt64)
    /// The bytes can be decoded, but the value is invalid.
    case invalid(String)
  }

  /// The reason.
  public let reason: Reason
  /// The value that was being read, such as `the vote's term`.
  public let what: String
  /// Where the value begins, in bytes from the start of the input.
  public let offset: Int

  /// Creates an error.
  public init(_ reason: Reason, in what: String, at offset: Int) {
    self.reason = reason
    self.what = what
    self.offset = offset
  }

  /// Whether the bytes may be intact and a newer build could read them.
  public var isFromNewerFormat: Bool {
    switch self.reason {
    case .unsupportedVersion, .unknownValue, .reservedBits: true
    case .truncated, .trailingBytes, .wrongMagic, .wrongChecksum, .tooLong, .invalid: false
    }
  }
}

extension CodecError: CustomStringConvertible {
  /// The value, its offset, the reason, and advice.
  public var description: String {
    let location = "\(self.what) at byte \(self.offset)"
    switch self.reason {
    case .truncated(let needed, let available):
      return "\(location): \(needed) bytes are needed, but only \(available) are present"
    case .trailingBytes(let count):
      return "\(location): \(count) bytes are left over behind it"
    case .wrongMagic(let found):
      return "\(location): the format's magic is missing, found 0x\(String(found, radix: 16))"
    case .unsupportedVersion(let version, let newestKnown):
      return """
        \(location): written in version \(version) of the format, this build knows versions up to \
        \(newestKnown): upgrade this node
        """
    case .unknownValue(let value):
      return "\(location): this build does not know the kind \(value): upgrade this node"
    case .reservedBits(let bits):
      return """
        \(location): bits 0x\(String(bits, radix: 16)) are set, which this build does not know: \
        upgrade this node
        """
    case .wrongChecksum(let stated, let computed):
      return """
        \(location): the checksum is 0x\(String(computed, radix: 16)) and not \
        0x\(String(stated, radix: 16)) as stated: the bytes were changed
        """
    case .tooLong(let length, let maximum):
      return "\(location): \(length) is more than the \(maximum) that are allowed"
    case .invalid(let explanation):
      return "\(location): \(explanation)"
    }
  }
}
