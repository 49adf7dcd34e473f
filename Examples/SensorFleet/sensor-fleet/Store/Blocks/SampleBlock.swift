import RaftCollections

/// Readings of devices in compact bytes, as they are sent, logged and stored.
///
/// The head names the devices and where their values begin, so a query reads only what it needs.
/// FORMATS.md has the layout.
struct SampleBlock: Equatable, Sendable {
  /// The first four bytes; a released version wrote a count there, which is never that large.
  static let mark: UInt32 = 0xFF00_0001
  /// The most values in a block.
  static let samplesMax = 1 << 20

  let bytes: [UInt8]

  /// The bytes of a block that this program made.
  init(trusted bytes: [UInt8]) {
    self.bytes = bytes
  }

  /// Checks bytes from elsewhere completely.
  init(_ bytes: [UInt8]) throws(MalformedBlock) {
    self.bytes = bytes
    let head = try BlockHead(bytes)
    var table = SeriesTable()
    try head.read(into: &table, from: bytes)
    guard table.count == head.count else { throw MalformedBlock(offset: 0) }
  }

  /// The readings of a payload that a server of the first released version wrote.
  static func of(former payload: [UInt8]) throws(DecodingError) -> [UInt8] {
    if payload.isEmpty { return [] }
    var table = SeriesTable()
    try ReadingsCodec.each(in: payload) { table.add($0) }
    return SampleBlock(table).bytes
  }

  /// How many values a block has, and their first and last time, by the start of its head.
  static func extent(of bytes: [UInt8]) -> (count: Int, first: Int64, last: Int64)? {
    bytes.withUnsafeBytes { bytes in
      var reader = BlockReader(bytes, at: 8)
      return try? BlockHead.extent(&reader)
    }
  }

  /// Whether the bytes begin as a block.
  static func isBlock(_ bytes: [UInt8]) -> Bool {
    bytes.count >= 8
      && bytes.withUnsafeBytes { UInt32(littleEndian: $0.loadUnaligned(as: UInt32.self)) }
        == Self.mark
  }
}

/// What a block says of its content.
struct BlockHead: Sendable {
  /// A device, and where its values are.
  struct Device: Sendable {
    let name: [UInt8]
    let chunk: Range<Int>
  }

  /// How many values the block has.
  let count: Int
  /// The time of the first value, in milliseconds since 1970.
  let first: Int64
  /// The time of the last one.
  let last: Int64
  /// The names of the values.
  let names: [[UInt8]]
  /// The devices, sorted by the bytes of their names.
  let devices: [Device]

  /// The length of the head that begins so, in bytes.
  static func length(_ bytes: [UInt8]) throws(MalformedBlock) -> Int {
    guard SampleBlock.isBlock(bytes) else { throw MalformedBlock(offset: 0) }
    return bytes.withUnsafeBytes {
      Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: 4, as: UInt32.self)))
    }
  }

  /// Reads a head; what follows it may be missing.
  init(_ bytes: [UInt8]) throws(MalformedBlock) {
    let length = try Self.length(bytes)
    guard length <= bytes.count else { throw MalformedBlock(offset: bytes.count) }
    self = try bytes.lend { bytes throws(MalformedBlock) in
      try Self(UnsafeRawBufferPointer(rebasing: bytes[..<length]))
    }
  }

  fileprivate static func extent(
    _ reader: inout BlockReader
  ) throws(MalformedBlock) -> (count: Int, first: Int64, last: Int64) {
    let count = try reader.count(upTo: SampleBlock.samplesMax)
    let first = try reader.variableSigned()
    let last = first &+ Int64(bitPattern: try reader.variable())
    guard last >= first else { throw reader.malformed }
    return (count, first, last)
  }

  private init(_ bytes: UnsafeRawBufferPointer) throws(MalformedBlock) {
    var reader = BlockReader(bytes, at: 8)
    (self.count, self.first, self.last) = try Self.extent(&reader)
    var names: [[UInt8]] = []
    for _ in 0..<(try reader.count(upTo: SampleBlock.samplesMax)) {
      names.append(Array(try reader.counted(upTo: Reading.nameMax)))
    }
    self.names = names
    var devices: [Device] = []
    var name: [UInt8] = []
    var start = bytes.count
    for _ in 0..<(try reader.count(upTo: SampleBlock.samplesMax)) {
      let shared = try reader.count(upTo: name.count)
      let rest = try reader.counted(upTo: Reading.nameMax - shared)
      let next = name[..<shared] + rest
      guard name.lexicographicallyPrecedes(next) else { throw reader.malformed }
      name = Array(next)
      let end = start + (try reader.count(upTo: 1 << 32))
      devices.append(Device(name: name, chunk: start..<end))
      start = end
    }
    guard reader.offset == bytes.count else { throw reader.malformed }
    self.devices = devices
  }

  /// The device with this name.
  func device(_ name: [UInt8]) -> Device? {
    let index = self.devices.partitioningIndex { !$0.name.lexicographicallyPrecedes(name) }
    return index < self.devices.count && self.devices[index].name == name
      ? self.devices[index] : nil
  }

  /// Adds the values of all devices to a table.
  func read(into table: inout SeriesTable, from bytes: [UInt8]) throws(MalformedBlock) {
    let names = self.names.map { name in name.withUnsafeBytes { table.name($0) } }
    var left = self.count
    for device in self.devices {
      let index = device.name.withUnsafeBytes { table.device($0) }
      try self.lend(device, of: bytes) { chunk throws(MalformedBlock) in
        try self.read(chunk, of: index, names: names, &left, into: &table)
      }
    }
  }

  /// Adds the values of a device to a table.
  func read(
    _ device: Device, from bytes: [UInt8], into table: inout SeriesTable
  ) throws(MalformedBlock) {
    let names = self.names.map { name in name.withUnsafeBytes { table.name($0) } }
    let index = device.name.withUnsafeBytes { table.device($0) }
    var left = self.count
    try self.lend(device, of: bytes) { chunk throws(MalformedBlock) in
      try self.read(chunk, of: index, names: names, &left, into: &table)
    }
  }

  /// The names of a device's values, by their indexes, and its first and last time.
  func outline(
    of device: Device, in bytes: [UInt8]
  ) throws(MalformedBlock) -> (names: [Int], first: Int64, last: Int64) {
    let groups = try self.lend(device, of: bytes) { chunk throws(MalformedBlock) in
      var reader = BlockReader(chunk)
      return try self.groups(&reader)
    }
    return (
      groups.flatMap(\.names), groups.map(\.first).min() ?? .max, groups.map(\.last).max() ?? .min
    )
  }

  private func lend<Value>(
    _ device: Device, of bytes: [UInt8],
    _ body: (UnsafeRawBufferPointer) throws(MalformedBlock) -> Value
  ) throws(MalformedBlock) -> Value {
    guard device.chunk.upperBound <= bytes.count else {
      throw MalformedBlock(offset: bytes.count)
    }
    return try bytes.lend { bytes throws(MalformedBlock) in
      try body(UnsafeRawBufferPointer(rebasing: bytes[device.chunk]))
    }
  }

  /// Values of a device that share their times.
  private struct Group {
    let count: Int
    let names: [Int]
    let first: Int64
    let last: Int64
  }

  private func groups(_ reader: inout BlockReader) throws(MalformedBlock) -> [Group] {
    var groups: [Group] = []
    for _ in 0..<(try reader.count(upTo: self.count)) {
      let count = try reader.count(upTo: self.count)
      var names: [Int] = []
      for _ in 0..<(try reader.count(upTo: self.names.count)) {
        names.append(try reader.count(upTo: self.names.count - 1))
      }
      let first = self.first &+ Int64(bitPattern: try reader.variable())
      let last = count > 1 ? first &+ Int64(bitPattern: try reader.variable()) : first
      guard count > 0, first >= self.first, last <= self.last, first <= last else {
        throw reader.malformed
      }
      groups.append(Group(count: count, names: names, first: first, last: last))
    }
    return groups
  }

  /// Reads values, of which the block has only so many left: few bytes can claim to be very many.
  private func read(
    _ chunk: UnsafeRawBufferPointer, of device: Int, names: [Int], _ left: inout Int,
    into table: inout SeriesTable
  ) throws(MalformedBlock) {
    var reader = BlockReader(chunk)
    for group in try self.groups(&reader) {
      left -= group.count * group.names.count
      guard left >= 0 else { throw reader.malformed }
      var times: [Int64] = []
      times.reserveCapacity(group.count)
      if group.count > 1 {
        try PackedNumbers.read(group.count, plus: group.first, from: &reader, into: &times)
      } else {
        times.append(group.first)
      }
      for name in group.names {
        var values: [Double] = []
        values.reserveCapacity(group.count)
        try PackedNumbers.read(group.count, from: &reader, into: &values)
        table.add(device: device, name: names[name], times: times, values: values)
      }
    }
    guard reader.offset == chunk.count else { throw reader.malformed }
  }
}
