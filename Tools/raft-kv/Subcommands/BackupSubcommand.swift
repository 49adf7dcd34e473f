import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that writes the state of a running cluster to a file.
struct BackupSubcommand: Equatable, Sendable {
  let path: String
  /// Whether a server's own state will do, so that no quorum is needed.
  let isLocal: Bool
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    self.isLocal = arguments.has("local")
    self.options = try ClientOptions(arguments)
  }

  /// Takes the backup; an interrupted one leaves no file.
  func perform(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.connect(.kv) { http in
      guard let result = await stop.race({ await outcome { try await self.download(over: http) } })
      else { throw Failure(stop.current ?? .interrupted, "interrupted: no backup was written") }
      return self.report(try result.get())
    }
  }

  /// Asks one server after the other; a backup comes from one server.
  private func download(over http: HTTPClient) async throws -> BackupInfo {
    let progress = ProgressLine()
    defer { progress.clear() }
    var reasons: [String] = []
    for address in self.options.cluster {
      do {
        return try await Backup.download(
          to: self.path, consistency: self.isLocal ? .local : .linearizable
        ) {
          progress.show("\($0.byteCount) of \($0.totalByteCount) bytes")
        } call: {
          try await self.call($0, at: address, over: http)
        }
      } catch let error as StorageError where error.kind != .corrupted {
        throw Failure(.unusable, "no backup was written: \(error)")
      } catch {
        try Task.checkCancellation()
        reasons.append("\(address): \(error)")
      }
    }
    throw Failure(.failed, "no backup was written: \(reasons.joined(separator: "; "))")
  }

  private func call(_ body: [UInt8], at address: SocketAddress, over http: HTTPClient) async throws
    -> [UInt8]
  {
    let request = HTTPRequest(.post, "/backup", body: body, repetition: .harmless)
    let response = try await http.send(request, to: address, within: self.options.timeout)
    switch response.status {
    case .ok: return response.body
    case .notFound: throw Failure(.failed, "its release takes no backups")
    default: throw Failure(.failed, "\(response.status): \(response.text.filter { !$0.isNewline })")
    }
  }

  private func report(_ info: BackupInfo) -> Report {
    guard self.options.format == .json else { return Report(output: "\(self.path): \(info)\n") }
    let line = JSONWriter.line { writer in
      writer.member("file", self.path)
      writer.member("node_id", info.node.rawValue)
      writer.member("last_index", info.lastLogID.index.rawValue)
      writer.member("bytes", info.byteCount)
      if let count = info.unappliedCount { writer.member("unapplied_entries", UInt64(count)) }
    }
    return Report(output: line)
  }
}

extension Help {
  static let backup = Help(
    summary: "Writes the state of a running cluster to one checksummed file.",
    operands: ["FILE"],
    options: Self.clientOptions + [
      Option("local", nil, "Take what a server has applied, even without a quorum.")
    ],
    text: """
      The backup has every write that was acknowledged before the call, and the clients' sessions. It
      comes from the first server that can make it, needs the right 'operate', and replaces FILE only
      when it is complete and verified. --timeout applies to each piece. 'raft-kv serve --restore
      FILE' starts a new cluster from it. A local backup may lack acknowledged writes; the output says
      how many entries of its server's log it lacks.
      """,
    examples: ["raft-kv backup monday.backup --cluster 127.0.0.1:21001,127.0.0.1:21002"])
}
