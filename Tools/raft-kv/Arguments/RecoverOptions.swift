import Raft
import RaftCommandLine

/// The options of an unsafe recovery.
struct RecoverOptions: Equatable, Sendable {
  /// The confirmation that a change requires.
  struct Confirmation: Equatable, Sendable {
    /// The end of the log, as a call without `--unsafe` printed it.
    let last: String
    /// The person who decided, and the reason.
    let reason: String
  }

  /// The server's number.
  let id: NodeID
  /// The directory of the server.
  let data: String
  /// Whether the directory is a backup, which needs a recovery even if its server is the only
  /// voter.
  let isBackup: Bool
  /// How the result is printed.
  let format: OutputFormat
  /// The confirmation; `nil` to examine the directory only.
  let order: Confirmation?

  init(_ arguments: Arguments) throws(UsageError) {
    self.id = try arguments.nodeID(try arguments.required("id"))
    self.data = try arguments.required("data")
    self.isBackup = arguments.has("backup")
    self.format = try arguments.choice("format", of: OutputFormat.self) ?? .text
    guard arguments.has("unsafe") else {
      for name in ["last", "reason"] where arguments.has(name) {
        throw arguments.error("--\(name) requires --unsafe; without it nothing is changed")
      }
      self.order = nil
      return
    }
    self.order = Confirmation(
      last: try arguments.required("last"), reason: try arguments.required("reason"))
  }
}

extension Help {
  static let recover = Help(
    summary: "Recovers a cluster from one server's data after the permanent loss of its majority.",
    options: [
      Option("id", "N", "The node ID. Required."),
      Option("data", "DIR", "The data directory; the server must not run. Required."),
      Option("backup", nil, "The data is a backup: recover it even if it has the only voter."),
      Option("unsafe", nil, "Perform the recovery. Without this option nothing is changed.")
        .commandLineOnly,
      Option("last", "LOG_ID", "The end of the log, as printed by a call without --unsafe.")
        .commandLineOnly,
      Option("reason", "TEXT", "Who decided, and why; recorded permanently.").commandLineOnly,
      .format,
    ],
    text: """
      If a majority can still be started with its data, do that instead: nothing is lost then. First
      call this subcommand without --unsafe for every remaining server: the one with the highest
      LOG_ID has lost the least. Recover that one, and no other. It becomes the only voter of a
      cluster with the next generation; entries that the others acknowledged without it are lost.
      All other servers are rejected from then on, even with their data: empty their directories,
      start them, and add them with 'raft-kv join' unless they have --peers.

      Of a corrupt directory, and of one that was set aside as DIR.damaged-N, the intact part is used:
      the newest good snapshot, and the entries after it up to the first corrupt one. The output says
      what is lost. This needs room for a copy; the corrupt files stay as evidence.
      """,
    examples: [
      "raft-kv recover --id 1 --data n1",
      "raft-kv recover --id 1 --data n1 --unsafe --last T3-N1.42 --reason 'Ann: 2 and 3 burned'",
    ])
}
