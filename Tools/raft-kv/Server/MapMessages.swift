import Raft
import RaftHTTPTransport
import RaftJSON
import RaftSessions

/// A command of `/write`: one of the map, or one of a session.
struct WriteRequest: JSONShape, Sendable {
  let command: SessionCommand<KVCommand>

  init(_ command: SessionCommand<KVCommand>) {
    self.command = command
  }

  /// Reads a command of the map, `{"OpenSession":{"lifetime_ms":…}}`, `{"CloseSession":{"session":…}}`,
  /// or `{"Once":{"session":…,"serial":…,"settled":…,"command":{…}}}`.
  init(json: JSONNode) throws(JSONError) {
    var members = try json.members()
    switch members.next() {
    case ("Once", let content)?:
      try RequestNames.write.check(json, takes: ["Once"])
      try RequestNames.write.check(content, takes: ["session", "serial", "settled", "command"])
      let location = SessionCommand<KVCommand>.Place(
        SessionID(try content["session"].uint64()), serial: try content["serial"].uint64(),
        settled: try content["settled"].uint64())
      self.command = .once(try KVCommand(request: content["command"]), location)
    case ("OpenSession", let content)?:
      try RequestNames.write.check(json, takes: ["OpenSession"])
      try RequestNames.write.check(content, takes: ["lifetime_ms"])
      let lifetime = try content.optional("lifetime_ms")?.uint64() ?? 3_600_000
      self.command = .open(lifetime: .milliseconds(Int64(clamping: lifetime)))
    case ("CloseSession", let content)?:
      try RequestNames.write.check(json, takes: ["CloseSession"])
      try RequestNames.write.check(content, takes: ["session"])
      self.command = .close(SessionID(try content["session"].uint64()))
    default: self.command = .plain(try KVCommand(request: json))
    }
  }

  func write(to writer: inout JSONWriter) {
    switch self.command {
    case .plain(let command): writer.write(command)
    case .once(let command, let location):
      Self.write("Once", to: &writer) { writer in
        writer.member("session", location.session.rawValue)
        writer.member("serial", location.serial)
        writer.member("settled", location.settled)
        writer.member("command", command)
      }
    case .open(let lifetime):
      Self.write("OpenSession", to: &writer) { writer in
        writer.member("lifetime_ms", UInt64(clamping: Int64(lifetime / .milliseconds(1))))
      }
    case .close(let session):
      Self.write("CloseSession", to: &writer) { $0.member("session", session.rawValue) }
    }
  }

  private static func write(
    _ name: String, to writer: inout JSONWriter, _ members: (inout JSONWriter) -> Void
  ) {
    writer.object { writer in writer.member(name) { $0.object(members) } }
  }
}

/// The request for keys: `{"prefix":"a/","after":"a/7","limit":100,"local":true}`; each may be left out.
struct ListRequest: JSONShape, Sendable {
  /// The greatest number of keys in a response.
  static let limitMax = 1000

  var prefix = Key("")
  var last: Key?
  var limit = Self.limitMax
  /// Whether the server reads its own state, which may be behind the leader's.
  var isLocal = false

  init(under prefix: Key, after last: Key? = nil) {
    self.prefix = prefix
    self.last = last
  }

  init(json: JSONNode) throws(JSONError) {
    try RequestNames.range.check(json, takes: ["prefix", "after", "limit", "local"])
    self.prefix = Key(try json.optional("prefix")?.string() ?? "")
    if let last = try json.optional("after") { self.last = Key(try last.string()) }
    self.limit = min(max(try json.optional("limit")?.int() ?? Self.limitMax, 1), Self.limitMax)
    self.isLocal = try json.optional("local")?.bool() ?? false
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("prefix", self.prefix.text)
      writer.member("after", self.last?.text)
      writer.member("limit", self.limit)
      writer.member("local", self.isLocal)
    }
  }
}

/// `{"revision":9,"entries":[{"key":"a/8","value":{…}}],"complete":true}`.
extension KVMachine.Listing: JSONShape {
  init(json: JSONNode) throws(JSONError) {
    self.init(revision: try json["revision"].uint64())
    for entry in try json["entries"].elements() {
      self.entries.append(
        .init(
          key: Key(try entry["key"].string()),
          value: try entry.member("value", as: VersionedValue.self)))
    }
    self.isComplete = try json["complete"].bool()
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("revision", self.revision)
      writer.member("entries") { writer in
        writer.array(self.entries) { writer, entry in
          writer.object { writer in
            writer.member("key", entry.key.text)
            writer.member("value", entry.value)
          }
        }
      }
      writer.member("complete", self.isComplete)
    }
  }
}

/// The request for changes: `{"prefix":"a/","since":9,"wait_ms":30000}`; each may be left out.
struct WatchRequest: JSONShape, Sendable {
  /// The longest wait; shorter than the time limit of a request.
  static let waitMax: Duration = .seconds(50)

  var prefix = Key("")
  /// The revision after which the changes begin; `nil` to learn the present one.
  var revision: UInt64?
  var wait = Self.waitMax

  init(under prefix: Key, since revision: UInt64?) {
    self.prefix = prefix
    self.revision = revision
  }

  init(json: JSONNode) throws(JSONError) {
    try RequestNames.range.check(json, takes: ["prefix", "since", "wait_ms"])
    self.prefix = Key(try json.optional("prefix")?.string() ?? "")
    self.revision = try json.optional("since")?.uint64()
    let wait = try json.optional("wait_ms")?.uint64()
    self.wait = wait.map { min(.milliseconds(Int64(clamping: $0)), Self.waitMax) } ?? Self.waitMax
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("prefix", self.prefix.text)
      writer.member("since", self.revision)
      writer.member("wait_ms", UInt64(clamping: Int64(self.wait / .milliseconds(1))))
    }
  }
}

/// `{"revision":9,"changes":[{"revision":9,"key":"a/8","value":null}]}`.
extension ChangeHistory.Page: JSONShape {
  init(json: JSONNode) throws(JSONError) {
    self.init(revision: try json["revision"].uint64())
    for change in try json["changes"].elements() {
      self.changes.append(
        .init(
          revision: try change["revision"].uint64(), key: Key(try change["key"].string()),
          value: try change.optional("value", as: VersionedValue.self)))
    }
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("revision", self.revision)
      writer.member("changes") { writer in
        writer.array(self.changes) { writer, change in
          writer.object { writer in
            writer.member("revision", change.revision)
            writer.member("key", change.key.text)
            writer.member("value", change.value)
          }
        }
      }
    }
  }
}

/// Why there are no changes for a watcher.
enum WatchError: JSONShape, Error {
  /// The server has forgotten changes that the watcher lacks, or the revision is not of this
  /// cluster's history: list the keys, and watch from the revision of that list.
  case tooFarBehind
  /// The server cannot tell whether there are changes; another one may.
  case unavailable(String)

  /// Reads `"TooFarBehind"` or `{"Unavailable":{"message":…}}`.
  init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "TooFarBehind": self = .tooFarBehind
    case "Unavailable": self = .unavailable(try variant.required()["message"].string())
    default: throw variant.unknown("\"TooFarBehind\" or \"Unavailable\"")
    }
  }

  func write(to writer: inout JSONWriter) {
    switch self {
    case .tooFarBehind: writer.write("TooFarBehind")
    case .unavailable(let message):
      writer.object { writer in
        writer.member("Unavailable") { writer in
          writer.object { $0.member("message", message) }
        }
      }
    }
  }
}
