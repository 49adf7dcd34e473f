/// The messages of etcd's service `KV` for a single key, in the encoding of Protocol Buffers.
enum EtcdMessage {
  static let rangePath: String = "/etcdserverpb.KV/Range"
  static let putPath: String = "/etcdserverpb.KV/Put"

  /// A `RangeRequest`, which is linearizable since it does not set `serializable`.
  static func range(key: some Collection<UInt8>) -> [UInt8] {
    Self.field(1, key)
  }

  /// A `PutRequest`.
  static func put(key: some Collection<UInt8>, value: some Collection<UInt8>) -> [UInt8] {
    Self.field(1, key) + Self.field(2, value)
  }

  /// The value in a `RangeResponse`; `nil` unless its first pair has this key.
  static func value(of key: some Collection<UInt8>, in response: [UInt8]) -> ArraySlice<UInt8>? {
    guard let pair = Self.content(ofField: 2, in: response[...]),
      Self.content(ofField: 1, in: pair)?.elementsEqual(key) == true
    else { return nil }
    // An empty value is left out.
    return Self.content(ofField: 5, in: pair) ?? []
  }

  /// A field of bytes, whose number is below 16.
  private static func field(_ number: UInt8, _ content: some Collection<UInt8>) -> [UInt8] {
    var bytes: [UInt8] = [number << 3 | 2]
    var length: Int = content.count
    while length >= 0x80 {
      bytes.append(UInt8(length & 0x7F | 0x80))
      length >>= 7
    }
    bytes.append(UInt8(length))
    bytes += content
    return bytes
  }

  /// The first field of bytes with this number; etcd's messages have only those and integers.
  private static func content(ofField number: UInt64, in message: ArraySlice<UInt8>)
    -> ArraySlice<UInt8>?
  {
    var rest: ArraySlice<UInt8> = message
    while let tag = Self.takeVarint(from: &rest), let value = Self.takeVarint(from: &rest) {
      let wireType: UInt64 = tag & 7
      if wireType == 0 { continue }
      guard wireType == 2, value <= rest.count else { return nil }
      if tag >> 3 == number { return rest.prefix(Int(value)) }
      rest.removeFirst(Int(value))
    }
    return nil
  }

  private static func takeVarint(from bytes: inout ArraySlice<UInt8>) -> UInt64? {
    var value: UInt64 = 0
    for shift in stride(from: 0, to: 64, by: 7) {
      guard let byte = bytes.popFirst() else { return nil }
      value |= UInt64(byte & 0x7F) << shift
      if byte < 0x80 { return value }
    }
    return nil
  }
}
