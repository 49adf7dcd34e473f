import RaftCommandLine
import RaftServing

extension Verb {
  /// The arguments that the verb accepts, and its help.
  var guide: Guide {
    switch self {
    case .serve: .serve
    case .put: .put
    case .get: .get
    case .cas: .cas
    case .delete: .delete
    case .list: .list
    case .watch: .watch
    case .status: .status
    case .join: .join
    case .leave: .leave
    case .transfer: .transfer
    case .refill: .refill
    case .recover: .recover
    case .relocate: .relocate(of: Main.program)
    case .trigger: .trigger
    case .switch: .switch
    case .metrics: .metrics
    case .load: .load
    case .demo: .demo
    }
  }
}

extension Guide {
  fileprivate static let serve = Guide(
    summary: "Runs one server of the cluster until SIGTERM or Ctrl-C.",
    operands: [],
    options: [
      Option("id", "N", "The server's number, unique in the cluster. Required."),
      Option("api-addr", "HOST:PORT", "The address for clients. Required. Port 0: any free port."),
      Option("raft-addr", "HOST:PORT", "The address for the other servers. Required."),
    ] + Option.advertisedAddresses + [
      Option(
        "data", "DIR", "The folder for log and snapshots; created if it does not exist."),
      Option(
        "store", "file|memory|rocksdb",
        "The store for log and snapshots; rocksdb also keeps the map. "
          + "Default: file with --data, else memory."),
      Option(
        "segment-size", "BYTES",
        "The size at which the log starts a new file, such as 4096 or 64k. Default: 48 MiB."),
      Option(
        "reserve-size", "BYTES",
        "Disk space that is reserved for the time when the disk is full; 0: none. "
          + "Default: 8 MiB."),
      Option(
        "scrub-rate", "BYTES",
        "How many bytes a second of the older log files are read again to find damage; 0: none. "
          + "Default: 1 MiB."),
      Option(
        "rebuild-from", "ADDRS",
        "If the data is damaged: move it aside, start without data, and ask these servers (API "
          + "addresses) to add this one again. Default: report the damage and stop."),
      .transport,
      Option(
        "snapshot-rate", "BYTES",
        "The limit for all snapshots that are sent, in bytes a second; 0: no limit. "
          + "Default: 0."),
      Option(
        "writes-max", "N",
        "How many writes clients may have under way at once; further ones are refused with status "
          + "503. Default: 1024."),
      Option(
        "role", "replica|witness",
        "A witness votes and holds no data; the membership must say the same. Default: replica."),
      Option(
        "flight-recording", "FILE",
        "The file for the last 8192 steps; none: in memory only. "
          + "Default: flight-recording in the --data folder."),
      Option(
        "apply-marker", "FILE",
        "The file that names the entry being applied, for the log after a crash; or none. "
          + "Default: beside the flight recording."),
      Option("parent", "PID", "End at once when this process, the parent, ends."),
    ] + Option.serverSecurity + Setting.all.map(\.option),
    text: """
      When both ports are open, the server prints one line of JSON with the real addresses.
      A new server belongs to no cluster. POST /init to one server bootstraps a cluster;
      POST /add-learner and POST /change-membership there add the others.

      GET /flight-recording returns the last inputs of the server and its state after each step,
      without keys and values. The file of the recording survives the process, however it ends:
      'raft-sim replay FILE [FILE ...] --html PAGE' draws one or several recordings.

      A server in memory loses its data when it ends, and so does a server whose folder is lost. The
      other servers relied on what it had acknowledged: they refuse it under its old number until
      'raft-kv join' adds it again.

      Damaged data is never treated as missing. The server reports the damaged file, the place in
      it, and the last entry that can be read. With --rebuild-from it then replaces its data: it
      renames the folder to DIR.damaged-1, which stays as evidence (a mount point keeps the damaged
      data in DIR/damaged-1), and joins as with 'raft-kv join', without a vote until it has caught
      up. While DIR.rebuilding or DIR/rebuilding exists, it continues to ask, also after a restart.
      """,
    examples: [
      "raft-kv serve --id 1 --api-addr 127.0.0.1:21001 --raft-addr 127.0.0.1:22001 --data n1",
      "curl -d '[]' 127.0.0.1:21001/init",
    ])

  fileprivate static let clientOptions =
    [
      Option(
        "cluster", "ADDRS",
        "API addresses of servers, separated by commas. One is enough. Default: 127.0.0.1:21001."),
      Option("timeout", "SECONDS", "The limit for finding a leader and retrying. Default: 15."),
      Option("format", "text|json", "The form of the output. Default: text."),
    ] + Option.clientSecurity

  fileprivate static let put = Guide(
    summary: "Sets the value of a key.",
    operands: ["KEY", "VALUE"],
    options: Self.clientOptions + [
      Option("ttl", "SECONDS", "How long the key stays. Default: until it is deleted.")
    ],
    text: """
      Finds the leader, and retries until the time limit. It also retries after a broken connection,
      because a repeated put does no harm, and reports that: if another client wrote the same key
      meanwhile, its value may be replaced. Exit status 4: the time limit was reached, and the value
      may or may not be set.
      """,
    examples: [
      "raft-kv put colour blue --cluster 127.0.0.1:21001,127.0.0.1:21002",
      "raft-kv put --format json -- colour --blue",
    ])

  fileprivate static let get = Guide(
    summary: "Prints the current value of a key (linearizable).",
    operands: ["KEY"],
    options: Self.clientOptions,
    text: "Exit status 3: there is no such key.",
    examples: ["raft-kv get colour", "raft-kv get colour --format json"])

  fileprivate static let cas = Guide(
    summary: "Sets the value of a key if the key has the expected version.",
    operands: ["KEY", "EXPECTED_VERSION", "VALUE"],
    options: Self.clientOptions,
    text: """
      The version is the index of the log entry that wrote the value. 'put' prints it, and so does
      'get --format json'.
      Exit status 3: the key has another version or does not exist; nothing was changed.
      Exit status 4: the outcome is unknown. The command is not repeated then: check with 'get'.
      """,
    examples: ["raft-kv cas colour 12 green"])

  fileprivate static let delete = Guide(
    summary: "Deletes a key.",
    operands: ["KEY"],
    options: Self.clientOptions,
    text: "Exit status 3: there is no such key.",
    examples: ["raft-kv delete colour"])

  fileprivate static let list = Guide(
    summary: "Prints the keys that begin with a prefix, and their values.",
    operands: ["PREFIX"],
    options: Self.clientOptions,
    text: """
      Each line has a key, a tab and the value. '' is the prefix of all keys. Keys may change while
      many are read.
      """,
    examples: ["raft-kv list colours/", "raft-kv list '' --format json"])

  fileprivate static let watch = Guide(
    summary: "Prints the changes of keys that begin with a prefix, until Ctrl-C.",
    operands: ["PREFIX"],
    options: Self.clientOptions + [
      Option(
        "since", "VERSION", "Print the changes after this version, too. Default: only new ones.")
    ],
    text: """
      Each line has a key, a tab and the new value, or the key alone if it was deleted. No change is
      missed: if the servers have forgotten some, the cluster was restored from a backup, or no
      server is current within --timeout, the program ends with exit status 1.
      """,
    examples: ["raft-kv watch colours/", "raft-kv watch '' --since 120 --format json"])

  fileprivate static let status = Guide(
    summary: "Prints a table of the servers: the leader, and the progress of each server.",
    operands: [],
    options: Self.clientOptions,
    text: """
      Asks the given servers and all members that they know. Exit status 1: a server does not
      answer, or no leader has a majority behind it.
      """,
    examples: ["raft-kv status", "raft-kv status --format json"])

  fileprivate static let join = Guide(
    summary: "Makes a running server a voter of the cluster.",
    operands: ["ID", "API_ADDR", "RAFT_ADDR"],
    options: Self.clientOptions + [
      Option(
        "role", "replica|witness",
        "The role that the server was started with: a witness votes and holds no data. "
          + "Default: replica.")
    ],
    text: """
      The server first gets the log, and its vote when it has caught up. The leader completes this
      even if this program ends before. A server that lost its data or has a new address returns in
      the same way: start it, then join it again. Join one server at a time.
      """,
    examples: [
      "raft-kv join 4 127.0.0.1:21004 127.0.0.1:22004",
      "raft-kv join 3 127.0.0.1:21003 127.0.0.1:22003 --role witness",
    ])

  fileprivate static let leave = Guide(
    summary: "Removes a server from the cluster.",
    operands: ["ID"],
    options: Self.clientOptions,
    text: "The server first loses its vote, then its place. It may be down; stop it afterwards.",
    examples: ["raft-kv leave 4"])

  fileprivate static let transfer = Guide(
    summary: "Makes another server the leader, for example before maintenance.",
    operands: ["SERVER"],
    options: Self.clientOptions,
    text: """
      SERVER is the number of a voter, or 'any' to let the leader choose. Writes wait only briefly:
      the new leader gets the missing entries first, and is elected without a timeout. If it does
      not take over in time, the old leader continues (exit status 1).
      A leader that is stopped by SIGTERM transfers its leadership by itself.
      """,
    examples: ["raft-kv transfer 2", "raft-kv transfer any --cluster 127.0.0.1:21001"])

  fileprivate static let refill = Guide(
    summary: "Lets a server that lost confirmed entries receive them again.",
    operands: ["ID"],
    options: Self.clientOptions,
    text: """
      A server whose folder was restored from an older copy lacks entries that it had confirmed. The
      leader then sends it no entries and does not count it for a majority; 'raft-kv status' reports
      this. First find out what happened to its disk. If the server may have voted since the copy
      was made, that vote may be forgotten: remove the server, and add it under another number.
      Until it has caught up, acknowledged entries may have one copy less than a majority. The
      permission holds once. Exit status 1: no loss is known. A server without its folder needs
      'raft-kv join' instead.
      """,
    examples: ["raft-kv refill 2 --cluster 127.0.0.1:21001"])

  fileprivate static let load = Guide(
    summary: "Writes every line of every text file under a path.",
    operands: ["PATH"],
    options: Self.clientOptions + [
      Option("concurrency", "N", "The number of concurrent writes. Default: 64.")
    ],
    text: """
      The key consists of the file's path and the line's number, as in 'Sources/Main.swift:3'; the
      value is the line. Hidden files, links, and files that are not UTF-8 text are skipped.
      """,
    examples: ["raft-kv load Sources --cluster 127.0.0.1:21001"])

  fileprivate static let demo = Guide(
    summary: "Shows a cluster of four processes that loses its leader, but no data.",
    operands: [],
    options: [
      Option(
        "load", "PATH",
        "Load all lines of all text files under this path. Default: the sources of this package."),
      Option("keep", nil, "Keep the servers' data folders and logs, and print their path."),
    ],
    text: """
      Starts three servers on free ports of this machine, and loads the lines. During the load it
      kills the leader with SIGKILL, restarts it, and adds a fourth server. At the end it compares
      the content of the cluster with every acknowledged write. Exit status 0: nothing was lost or
      changed.
      """,
    examples: ["raft-kv demo", "raft-kv demo --load /usr/share/dict --keep"])
}
