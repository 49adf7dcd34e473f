import Raft
import RaftConcurrency

/// The last files of ends that this server and its peers have uploaded.
///
/// With an upload, the servers need no common directory, and nobody lists what is uploaded. So they ask each other
/// for those files, and keep them in memory. Everything that such a file describes is uploaded too, whichever
/// server has written it. Stale files are harmless: the next leader then archives some entries again.
final class UploadedEnds: Sendable {
  private struct Peer {
    var files: EndFiles
    var respondedAt: Instant
  }

  private struct State {
    /// `nil` until the records are read.
    var own: EndFiles?
    var peers: [NodeID: Peer] = [:]
  }

  /// For so long the files of a former member are kept, so that its successors can continue them.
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

  func response(omitting known: [String]) -> ArchiveCall.Response {
    guard let own = self.state.withLock({ $0.own }) else { return .nothing }
    let files: [(String, [UInt8])] = own.map { name, table in
      (name.text, known.contains(name.text) ? [] : ArchiveTable.magic + table.encoded)
    }
    return .ends(Dictionary(uniqueKeysWithValues: files))
  }

  /// Asks these peers for their files; what a silent one has said before still holds.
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

  /// Returns `nil` if a file is not valid.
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
