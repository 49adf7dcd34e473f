import Raft
import RaftConcurrency

/// The newest files of ends that this server and its peers have uploaded.
///
/// With an upload, the servers share no directory, and the library never lists the upload's
/// destination. To learn how far the archive reaches, the servers ask each other for these files
/// and keep them in memory.
///
/// All entries that such a file describes are uploaded too, whichever server wrote it. A stale file
/// is harmless: the next leader only archives some entries again.
final class UploadedEnds: Sendable {
  private struct Peer {
    var files: EndFiles
    var respondedAt: Instant
  }

  private struct State {
    /// This server's files, or `nil` until its upload records have been read.
    var own: EndFiles?
    var peers: [NodeID: Peer] = [:]
  }

  /// How long the files of a former member are kept, so that the next leaders can continue from
  /// them.
  private let lifetime: Duration
  private let state = Guarded(State())

  init(keepingFormerMembersFor lifetime: Duration) { self.lifetime = lifetime }

  /// The files of all servers.
  var all: EndFiles {
    self.state.withLock { state in
      state.peers.values.reduce(state.own ?? [:]) { $0.merging($1.files) { own, _ in own } }
    }
  }

  /// Sets the files of this server, and returns whether they have changed.
  func setOwn(_ files: EndFiles) -> Bool {
    let former: EndFiles? = self.state.withLock { exchange(&$0.own, with: files) }
    return Set((former ?? [:]).keys) != Set(files.keys)
  }

  /// Returns this server's files for a peer, with empty contents for those that the peer already
  /// knows.
  func response(omitting known: [String]) -> ArchiveCall.Response {
    guard let own = self.state.withLock({ $0.own }) else { return .nothing }
    let files: [(String, [UInt8])] = own.map { name, table in
      (name.text, known.contains(name.text) ? [] : ArchiveTable.magic + table.encoded)
    }
    return .ends(Dictionary(uniqueKeysWithValues: files))
  }

  /// Fetches the files of these peers, and keeps the previous files of those that do not respond.
  func fetch(from peers: [Member], at server: RaftServer<some StateMachine>, within limit: Duration)
    async
  {
    let known: [NodeID: EndFiles] = self.state.withLock { $0.peers.mapValues(\.files) }
    let responses = await server.askArchivers(of: peers, within: limit) {
      .ends(known: known[$0.id]?.keys.map(\.text) ?? [])
    }
    let now: Instant = server.node.clock.now()
    for case (let id, .ends(let contents)) in responses {
      guard let files = Self.decode(contents, known: known[id] ?? [:]) else { continue }
      self.state.withLock { $0.peers[id] = Peer(files: files, respondedAt: now) }
    }
    let members = Set(server.archivingPeers.map(\.id))
    self.state.withLock { state in
      state.peers = state.peers.filter {
        members.contains($0.key) || now < $0.value.respondedAt + self.lifetime
      }
    }
  }

  /// Decodes the files in a peer's response, or returns `nil` if any of them is invalid.
  static func decode(_ contents: [String: [UInt8]], known: EndFiles) -> EndFiles? {
    var files: EndFiles = [:]
    for (text, bytes) in contents {
      guard let name = ArchiveName(text),
        let table = known[name]
          ?? (try? ArchiveTable(of: text, size: bytes.count) { Array(bytes[$1..<$1 + $0]) })
      else { return nil }
      files[name] = table
    }
    return files
  }
}
