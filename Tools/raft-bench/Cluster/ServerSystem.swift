import RaftCommandLine
import RaftJSON
import RaftPlatform
import RaftServing
import RaftSockets

/// A system whose servers are measured: how they are started, and what they are asked.
enum ServerSystem: String, CaseIterable, Sendable {
  case raftKV = "raft-kv"
  /// With encrypted connections of servers and clients.
  case encrypted = "raft-kv-tls"
  /// With writes that take effect once, each client in a session of its own.
  case sessions = "raft-kv-sessions"
  /// With the clients at the followers, which forward their writes.
  case followers = "raft-kv-followers"
  /// An application on SQLite: this program's ``SQLServer``, which takes the requests of raft-kv.
  case sql
  case etcd

  /// A program and its arguments that run a server, which ends when this process does.
  ///
  /// - Parameter peers: The addresses at which the servers reach each other.
  func command(
    of id: Int, at location: ServerLocation, peers: [SocketAddress], directory: String,
    _ options: ClusterOptions
  ) throws(Failure) -> [String] {
    let advertised = peers[id - 1]
    let relayed = advertised == location.raft ? [] : ["--advertise-raft-addr", "\(advertised)"]
    switch self {
    case .sql:
      var words = location.serve(try CurrentExecutable.path(), id: id)
      words[1] = "serve-sql"
      return words + relayed + [
        "--peers", peers.prefix(options.servers).map { "\($0)" }.joined(separator: ","),
      ]
    case .raftKV, .encrypted, .sessions, .followers:
      let security =
        self == .encrypted
        ? ["--tls", Self.certificates(in: directory).directory(ofMember: UInt64(id))] : []
      return location.serve(try Self.program(options), id: id) + security + relayed
        + (self == .followers ? ["--forward-writes"] : []) + options.serverOptions
    case .etcd:
      let cluster = zip(1..., peers).map { "n\($0)=http://\($1)" }.joined(separator: ",")
      // It has no option that binds it to the process which starts it.
      return [
        "/usr/bin/setpriv", "--pdeathsig", "KILL", "etcd", "--name", "n\(id)",
        "--data-dir", location.data, "--listen-client-urls", "http://\(location.api)",
        "--advertise-client-urls", "http://\(location.api)", "--listen-peer-urls",
        "http://\(location.raft)", "--initial-advertise-peer-urls", "http://\(advertised)",
        "--initial-cluster", cluster, "--log-level", "error",
      ]
    }
  }

  /// The certificates of the encrypted servers.
  static func certificates(in directory: String) -> IssuedCertificates {
    IssuedCertificates(in: "\(directory)/tls", cluster: "bench")
  }

  private static func program(_ options: ClusterOptions) throws(Failure) -> String {
    let sibling = try CurrentExecutable.sibling("raft-kv")
    let program = options.program ?? sibling
    guard access(program, X_OK) == 0 else {
      throw Failure(
        .unusable,
        "no server program at \(program): build it with 'swift build -c release --product raft-kv', "
          + "or name it with --server PATH")
    }
    return program
  }

  /// Whether this machine has it.
  var isInstalled: Bool {
    guard self == .etcd else { return self != .encrypted || IssuedCertificates.areSupported }
    return Self.path(of: "etcd") != nil
  }

  /// Where a program is on the search path.
  static func path(of program: String) -> String? {
    let directories = getenv("PATH").map { String(cString: $0) } ?? ""
    return directories.split(separator: ":").map { "\($0)/\(program)" }.first {
      access($0, X_OK) == 0
    }
  }

  /// What makes a cluster of servers that belong to none: a path and a body; `nil` if they form it
  /// by themselves.
  func founding(_ locations: [ServerLocation], peers: [SocketAddress]) -> (
    path: String, body: String
  )? {
    guard self != .etcd else { return nil }
    let members = zip(1..., zip(locations, peers)).map {
      "[\($0),{\"data\":\"\($1.0.api)\",\"raft_addr\":\"\($1.1)\"}]"
    }
    return ("/init", "[\(members.joined(separator: ","))]")
  }

  /// What a server is asked to learn whether it leads: a path and a body.
  var leaderRequest: (path: String, body: String) {
    switch self {
    case .raftKV, .encrypted, .sessions, .sql: ("/write", #"{"Set":{"key":"first","value":""}}"#)
    case .followers: ("/linearizable_read", #""first""#)
    case .etcd: ("/v3/maintenance/status", "{}")
    }
  }

  /// Whether the server that sent this response is the leader.
  func isLeader(_ response: [UInt8]) -> Bool {
    guard response.starts(with: self.success) else { return false }
    guard self == .etcd else { return true }
    do {
      let status = try JSONDocument(response).root
      let own = try status.member("header")?.member("member_id")?.string()
      return try own != nil && status.member("leader")?.string() == own
    } catch {
      return false
    }
  }

  /// The prefix of the body of every successful response.
  var success: [UInt8] {
    switch self {
    case .raftKV, .encrypted, .sessions, .sql, .followers: Array(#"{"Ok":"#.utf8)
    case .etcd: Array(#"{"header":"#.utf8)
    }
  }
}
