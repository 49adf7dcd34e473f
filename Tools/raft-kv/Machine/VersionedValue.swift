import Raft
import RaftHTTPTransport
import RaftJSON

/// The value of a key: a string, and the index of the log entry that wrote it.
struct VersionedValue: Sendable {
  /// The text.
  let value: String
  /// The index of the log entry that wrote it; grows with every write to the key.
  let version: UInt64
  // Without the flag of an optional, a value takes eight bytes less.
  private let end: UInt64
  /// The escaped length of a long text, else 0: a short request can ask for it thousands of times.
  private let measured: Int

  /// When the key ends, in milliseconds since 1970; `nil` if it stays.
  var expiry: UInt64? { self.end == .max ? nil : self.end }

  /// The length of the text in JSON, where a byte can take up to six.
  var escapedByteCount: Int { self.measured > 0 ? self.measured : Self.measure(self.value) }

  private static func measure(_ text: String) -> Int {
    text.withBytes { bytes in
      var count = bytes.count
      for byte in bytes {
        let isShort = byte == 0x22 || byte == 0x5C || byte == 0x0A || byte == 0x0D || byte == 0x09
        count &+= isShort ? 1 : byte < 0x20 ? 5 : 0
      }
      return count
    }
  }

  init(value: String, version: UInt64, expiry: UInt64? = nil) {
    self.value = value
    self.version = version
    self.end = expiry ?? .max
    self.measured = value.utf8.count > 1024 ? Self.measure(value) : 0
  }
}

extension VersionedValue: Equatable {
  static func == (left: VersionedValue, right: VersionedValue) -> Bool {
    left.version == right.version && left.end == right.end
      && left.value.utf8.elementsEqual(right.value.utf8)
  }
}

extension VersionedValue: JSONShape {
  /// Reads `{"value":"bar","version":3}`, with `"expires_ms":…` if the key ends.
  init(json: JSONNode) throws(JSONError) {
    self.init(
      value: try json["value"].string(), version: try json["version"].uint64(),
      expiry: try json.optional("expires_ms")?.uint64())
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("value", self.value)
      writer.member("version", self.version)
      if let expiry { writer.member("expires_ms", expiry) }
    }
  }
}
