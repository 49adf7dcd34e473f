#if RocksDB
/// The keys in the machine's table; position and rows are in one table, so that none is lost
/// without the others.
enum MachineKey {
  /// The key of the last command's position.
  static let position: [UInt8] = [0]
  /// A key after all rows.
  static let end: [UInt8] = [2]

  /// The key of the notes of the batch that ends at this index; it lies before the rows.
  static func notes(_ index: UInt64) -> [UInt8] {
    withUnsafeBytes(of: index.bigEndian) { [0] + $0 }
  }

  /// The key of a row of the machine.
  static func row(_ key: [UInt8]) -> [UInt8] { [1] + key }
}
#endif
