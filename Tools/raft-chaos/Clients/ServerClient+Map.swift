import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON

/// Requests that only servers with sessions know.
extension ServerClient {
  /// The response to a command with a session, or about one.
  struct MapResponse: Equatable, Sendable {
    /// The log position of the command; of a repeated one, that of the first time.
    let version: UInt64
    /// Whether the conditions of the transaction held.
    let isMet: Bool?
    let session: UInt64?
    let rejection: String?
  }

  /// Writes a command that has this JSON text.
  func perform(_ command: String, at address: SocketAddress) async -> Outcome<MapResponse> {
    let outcome: Outcome<WriteResponseBody> = await self.change(command, at: address)
    return outcome.map(\.response)
  }

  /// The keys after the given one, from the leader or from the server's own state.
  func list(after last: String?, at address: SocketAddress, isLocal: Bool = false) async
    -> Outcome<KeyPage>
  {
    var request: JSONObject = ["after": last.map { .string($0) } ?? .null]
    if isLocal { request["local"] = true }
    let body = JSON.object(request).text()
    return await self.ask("/list", body, at: address, within: .seconds(5), Self.meaning)
  }

  /// All keys, with the revision from which changes follow; from the leader, or as a server has
  /// them.
  func listAll(at server: SocketAddress? = nil) async -> (
    revision: UInt64, keys: [String: StoredValue]
  )? {
    var keys: [String: StoredValue] = [:]
    var revision: UInt64?
    var last: String?
    while !Task.isCancelled {
      let address = server ?? self.likelyLeader
      guard case .done(let page) = await self.list(after: last, at: address, isLocal: server != nil)
      else { return nil }
      for entry in page.entries { keys[entry.key] = entry.found }
      revision = revision ?? page.revision
      last = page.entries.last?.key
      if page.isComplete { return (revision ?? 0, keys) }
    }
    return nil
  }

  /// The changes after a revision, as a server has them; rejected if it has forgotten some.
  func watch(since revision: UInt64, at address: SocketAddress) async -> Outcome<KeyPage> {
    let body = JSON.object([
      "since": .number(JSONNumber(revision)), "wait_ms": .number(JSONNumber(500 as UInt64)),
    ]).text()
    return await self.ask("/watch", body, at: address, within: .seconds(2)) { (error: JSON) in
      ("\(error)", false, nil)
    }
  }
}

/// `{"log_id":…,"data":{"value":…,"succeeded":true,"session":…,"refused":…}}`.
struct WriteResponseBody: JSONShape, Sendable {
  let response: ServerClient.MapResponse

  init(json: JSONNode) throws(JSONError) {
    let data = try json["data"]
    self.response = ServerClient.MapResponse(
      version: try json["log_id"]["index"].uint64(),
      isMet: try data.optional("succeeded")?.bool(),
      session: try data.optional("session")?.uint64(),
      rejection: try data.optional("refused")?.string())
  }

  func write(to writer: inout JSONWriter) { writer.null() }
}

/// Keys or changes, and the revision that they show.
struct KeyPage: JSONShape, Sendable {
  struct Entry: Sendable {
    /// The revision of the change; 0 for a key of a list.
    let revision: UInt64
    let key: String
    /// `nil` if the key was removed.
    let found: ServerClient.StoredValue?
  }

  let revision: UInt64
  let entries: [Entry]
  let isComplete: Bool

  init(json: JSONNode) throws(JSONError) {
    self.revision = try json["revision"].uint64()
    self.isComplete = try json.optional("complete")?.bool() ?? true
    var entries: [Entry] = []
    let name = try json.optional("entries") == nil ? "changes" : "entries"
    for entry in try json[name].elements() {
      entries.append(
        Entry(
          revision: try entry.optional("revision")?.uint64() ?? 0,
          key: try entry["key"].string(),
          found: try entry.optional("value", as: ServerClient.StoredValue.self)))
    }
    self.entries = entries
  }

  func write(to writer: inout JSONWriter) { writer.null() }
}
