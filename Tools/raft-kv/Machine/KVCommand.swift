import RaftHTTPTransport
import RaftJSON

/// A command that changes the map.
enum KVCommand: Sendable {
  /// Sets the value of the key, whatever it is. A repetition does no harm.
  case set(key: Key, value: String)
  /// Sets the value of the key if the present one has this version.
  case compareAndSet(key: Key, expectedVersion: UInt64, value: String)
  /// Does several things at once.
  case transaction(KVTransaction)
  /// Removes keys whose time is over; the leader writes it.
  case expire

  /// The first version of the state machine that has the command.
  var version: Int {
    switch self {
    case .set, .compareAndSet: 1
    case .transaction, .expire: 2
    }
  }
}

extension KVCommand: JSONShape {
  private static let names = "\"Set\", \"CompareAndSet\", \"Delete\" or \"Transaction\""

  /// Reads `{"Set":{…}}`, `{"CompareAndSet":{…}}`, `{"Delete":{…}}` or `{"Transaction":{…}}`.
  init(json: JSONNode) throws(JSONError) {
    var members = try json.members()
    guard let (name, content) = members.next(), members.next() == nil else {
      throw json.mismatch(expected: "an object with one member, \(Self.names)")
    }
    switch name {
    case "Set":
      let (key, value) = (Key(try content["key"].string()), try content["value"].string())
      if let lifetime = try content.optional("ttl_ms") {
        self = .transaction(
          KVTransaction(
            operations: [.set(key: key, value: value, lifetime: try lifetime.uint64())]))
      } else {
        self = .set(key: key, value: value)
      }
    case "Delete":
      self = .transaction(KVTransaction(operations: [try .init(json: json)]))
    case "Transaction": self = .transaction(try KVTransaction(json: content))
    case "Expire": self = .expire
    case "CompareAndSet":
      self = .compareAndSet(
        key: Key(try content["key"].string()),
        expectedVersion: try content["expected_version"].uint64(),
        value: try content["value"].string())
    default:
      throw json.mismatch(expected: Self.names)
    }
  }

  /// Parses the text of a command.
  init(parsing bytes: [UInt8]) throws(JSONError) {
    if let command = bytes.withUnsafeBufferPointer(Self.init(compact:)) {
      self = command
    } else {
      try self.init(json: JSONDocument(bytes).root)
    }
  }

  /// Reads text in the form of ``bytes``; `nil` if it has another form.
  init?(compact bytes: UnsafeBufferPointer<UInt8>) {
    var reader = CompactReader(bytes)
    do throws(CompactReader.Stop) {
      try reader.skip("{\"Set\":{\"key\":")
      let key = Key(try reader.string())
      try reader.skip(",\"value\":")
      let value = try reader.string()
      try reader.skip("}}")
      guard reader.isAtEnd else { return nil }
      self = .set(key: key, value: value)
    } catch {
      return nil
    }
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      switch self {
      case .set(let key, let value):
        writer.member("Set") { writer in
          writer.object { writer in
            writer.member("key", key.text)
            writer.member("value", value)
          }
        }
      case .compareAndSet(let key, let expectedVersion, let value):
        writer.member("CompareAndSet") { writer in
          writer.object { writer in
            writer.member("key", key.text)
            writer.member("expected_version", expectedVersion)
            writer.member("value", value)
          }
        }
      case .transaction(let transaction): writer.member("Transaction", transaction)
      case .expire: writer.member("Expire") { $0.object { _ in } }
      }
    }
  }

  /// The command as compact JSON: the form in which the log keeps it.
  var bytes: [UInt8] {
    guard case .set(let key, let value) = self else { return self.jsonBytes() }
    var writer = JSONWriter(capacity: 32 + key.text.utf8.count + value.utf8.count)
    self.write(to: &writer)
    return writer.finish()
  }
}
