import RaftCommandLine
import RaftServing

extension Help {
  static let program = Help(
    summary: "A key-value store, replicated by a cluster of servers with the Raft protocol.",
    text: """
      Exit status:
        0    success
        1    failure; standard error says why
        2    a given address, port, directory or file cannot be used
        3    get, delete: no such key; cas: the key has another version
        4    the outcome of a write is unknown
        64   the command line is not valid
        130  ended by Ctrl-C, 143 by SIGTERM (serve stops gracefully then, and exits with 0)
      """,
    examples: ["raft-kv demo"])

  private static let cluster = [
    Option(
      "peers", "RAFT_ADDRS",
      "The raft addresses of the initial servers, the same list on all. The server then forms or "
        + "joins the cluster by itself, also after a lost disk or corruption."),
    Option(
      "cluster-name", "NAME",
      "Take part only in a cluster with this name, the same on all its servers. It keeps clusters "
        + "apart whose addresses are reused or whose volumes are cloned."),
    Option(
      "forward-writes", nil,
      "Take /write at any replica, and apply it exactly once. Default: redirect to the leader."),
    Option(
      "restore", "FILE",
      "Start a new cluster from this backup; a server that already has data ignores it. "
        + "Without --peers, the cluster has only this server. A bad file ends it with status 1."),
    Option(
      "allow-operators", nil,
      "Let raftctl operate the server through its raft port; without --tls, anybody who reaches "
        + "that port can."),
  ]

  private static let storage = [
    Option(
      "quota-size", "BYTES",
      "Reject writes that make the map larger than this, counting keys, values and 64 bytes for "
        + "each key. Default: no limit."),
    Option(
      "store", "file|memory|sqlite|rocksdb",
      "The store for log and snapshots. sqlite is the file store with the map in a database, and "
        + "converts its directory; rocksdb also keeps the map. Default: file."
    ),
    Option("segment-size", "BYTES", "The size of a log segment, such as 64k. Default: 48 MiB."),
    Option("reserve-size", "BYTES", "Space reserved for a full disk; 0: none. Default: 8 MiB."),
    Option(
      "scrub-rate", "BYTES",
      "How many bytes a second of the log are checked for corruption; 0: none. "
        + "Default: 1 MiB."),
    Option(
      "repair", "on|off",
      "Replace corrupt entries and snapshots with the copies of other members. Default: on, but "
        + "off with --rebuild-from."),
    Option(
      "rebuild-from", "ADDRS",
      "Without a repair: move the data aside, start empty, and ask these servers (API "
        + "addresses) to add this one again. Default: log it, and stop if the data is needed."),
    Option(
      "role", "replica|witness",
      "A witness votes and holds no data; the membership must agree. Default: replica."),
  ]

  private static let network: [Option] = [
    .transport, .allowPlainText, .tlsMode, .tlsNames, .tlsMembers, .browserNames,
    Option(
      "snapshot-rate", "BYTES",
      "The limit for all outgoing snapshots, in bytes a second; 0, the default: none."),
    Option(
      "writes-max", "N",
      "The most writes in flight; further ones are rejected with status 503. Default: 1024."),
  ]

  private static let diagnosis: [Option] = [
    Option(
      "flight-recording", "FILE",
      "The file for the last 8192 steps; none: in memory only. Default: flight-recording in "
        + "the data directory."),
    Option(
      "apply-marker", "FILE",
      "The file that names the entry being applied, for the log after a crash; or none. "
        + "Default: beside the flight recording."),
  ]

  static let serve = Help(
    summary: "Runs one server of the cluster until SIGTERM or Ctrl-C.",
    options: [
      Option.server(
        data: "The data directory; created if missing. Default: memory only.",
        id: "Required without --peers; default: the position in that list, from 1."),
      Option.group("Cluster", cluster), Option.group("Autopilot", AutopilotOptions.help),
      Option.group("Storage", storage),
      Option.group("Network", network), Setting.all.map(\.option),
      Option.group(Setting.Group.stopping.rawValue, [.shutdownDelay, .parent]),
      Option.group(Setting.Group.looking.rawValue, diagnosis),
    ].flatMap(\.self),
    text: """
      When both ports are open, the server prints one line of JSON with the real addresses. With
      --peers, servers form one cluster as soon as all are running, and further servers join by the
      same list. Without it, POST /init to one server bootstraps a cluster, and 'raft-kv join' adds
      the others. GET /livez and /readyz return 200, or 503 with the reason.

      GET /flight-recording returns the last inputs of the server and its state after each step,
      without keys and values. The file of the recording survives the process, however it ends:
      'raft-sim replay FILE… --html PAGE' draws one or several recordings.

      A server in memory loses its data when it ends, and so does a server whose directory is lost.
      Its peers relied on what it had acknowledged: they reject its node ID until 'raft-kv join'
      adds it again, or it rejoins by --peers.

      Corrupt data is never treated as missing. The server reports the file and the offset, and
      fetches the entries or the snapshot from another member; at its start it waits for that.
      If the repair fails, a server with --rebuild-from or several --peers waits until the other
      voters are a working majority, and then replaces its data: it renames the directory to
      DIR.damaged-1, which stays as evidence (a mount point keeps it in DIR/damaged-1), and joins as
      with 'raft-kv join', without a vote until it has caught up. While DIR.rebuilding or
      DIR/rebuilding exists, it retries, also after a restart.
      """,
    examples: [
      "raft-kv serve --id 1 --api-addr 127.0.0.1:21001 --raft-addr 127.0.0.1:22001 --data n1",
      "curl -d '[]' 127.0.0.1:21001/init",
      "raft-kv serve --api-addr a:21001 --raft-addr a:22001 --data n --forward-writes \\",
      "              --peers a:22001,b:22001,c:22001 --tls tls/member-1",
    ])

  static let clientOptions =
    Option.client(port: 21001, seconds: 15) + [.format] + Option.clientSecurity

  static let put = Help(
    summary: "Sets the value of a key.",
    operands: ["KEY", "VALUE"],
    options: Self.clientOptions + [
      Option("ttl", "SECONDS", "How long the key stays. Default: until it is deleted.")
    ],
    text: """
      Finds the leader, and retries until the timeout. It also retries after a broken connection,
      because a retried put does no harm, and reports that: if another client wrote the same key
      meanwhile, its value may be replaced. Exit status 4: the request timed out, and the value may
      or may not be set.
      """,
    examples: [
      "raft-kv put colour blue --cluster 127.0.0.1:21001,127.0.0.1:21002",
      "raft-kv put --format json -- colour --blue",
    ])

  static let get = Help(
    summary: "Prints the current value of a key (linearizable).",
    operands: ["KEY"],
    options: Self.clientOptions,
    text: "Exit status 3: there is no such key.",
    examples: ["raft-kv get colour", "raft-kv get colour --format json"])

  static let cas = Help(
    summary: "Sets the value of a key if the key has the expected version.",
    operands: ["KEY", "EXPECTED_VERSION", "VALUE"],
    options: Self.clientOptions,
    text: """
      The version is the index of the log entry that wrote the value. 'put' prints it, and so does
      'get --format json'. Exit status 3: the key has another version or does not exist; nothing was
      changed. Exit status 4: the outcome is unknown. The command is not retried then: check with
      'get'.
      """,
    examples: ["raft-kv cas colour 12 green"])

  static let delete = Help(
    summary: "Deletes a key.",
    operands: ["KEY"],
    options: Self.clientOptions,
    text: "Exit status 3: there is no such key.",
    examples: ["raft-kv delete colour"])

  static let list = Help(
    summary: "Prints the keys that begin with a prefix, and their values.",
    operands: ["PREFIX"],
    options: Self.clientOptions,
    text: """
      Each line has a key, a tab and the value. '' is the prefix of all keys. Keys may change while
      many are read.
      """,
    examples: ["raft-kv list colours/", "raft-kv list '' --format json"])

  static let watch = Help(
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

  static let status = Help(
    summary: "Prints a table of the servers: the leader, and the progress of each server.",
    options: Self.clientOptions,
    text: """
      Asks the given servers and all members that they know. Exit status 1: a server does not
      respond, or no leader has a majority behind it.
      """,
    examples: ["raft-kv status", "raft-kv status --format json"])

  static let join = Help(
    summary: "Makes a running server a voter of the cluster.",
    operands: ["ID", "API_ADDR", "RAFT_ADDR"],
    options: Self.clientOptions + [
      Option(
        "role", "replica|witness",
        "The role that the server was started with: a witness votes and holds no data. "
          + "Default: replica."
      ).commandLineOnly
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

  static let leave = Help(
    summary: "Removes a server from the cluster.",
    operands: ["ID"],
    options: Self.clientOptions,
    text: """
      The server first loses its vote, then its membership. It may be down; stop it afterwards. The
      request is rejected if the voters that remain and respond would be no majority.
      """,
    examples: ["raft-kv leave 4"])

  static let transfer = Help(
    summary: "Makes another server the leader, for example before maintenance.",
    operands: ["SERVER"],
    options: Self.clientOptions,
    text: """
      SERVER is the node ID of a voter, or 'any' to let the leader choose. Writes wait only briefly:
      the new leader gets the missing entries first, and is elected without a timeout. If it does
      not take over in time, the exit status is 4: the old leader continues, unless the request
      still arrives. A leader that is stopped by SIGTERM transfers its leadership by itself.
      """,
    examples: ["raft-kv transfer 2", "raft-kv transfer any --cluster 127.0.0.1:21001"])

  static let refill = Help(
    summary: "Lets a server that lost acknowledged entries receive them again.",
    operands: ["ID"],
    options: Self.clientOptions,
    text: """
      A server whose directory was restored from an older copy lacks entries that it had
      acknowledged. The leader then sends it no entries and does not count it for a majority;
      'raft-kv status' reports this. First find out what happened to its disk. If the server may
      have voted since the copy was made, that vote may be forgotten: remove the server, and add it
      under another node ID. Until it has caught up, acknowledged entries may have one copy less
      than a majority. The permission holds once. Exit status 1: no loss is known. A server without
      its directory needs 'raft-kv join' instead.
      """,
    examples: ["raft-kv refill 2 --cluster 127.0.0.1:21001"])

  static let load = Help(
    summary: "Writes every line of every text file under a path.",
    operands: ["PATH"],
    options: Self.clientOptions + [
      Option("concurrency", "N", "The number of writes in flight. Default: 64.")
    ],
    text: """
      The key consists of the file's path and the line's number, as in 'Sources/Main.swift:3'; the
      value is the line. Hidden files, links, and files that are not UTF-8 text are skipped.
      """,
    examples: ["raft-kv load Sources --cluster 127.0.0.1:21001"])

  static let demo = Help(
    summary: "Shows a cluster of four processes that loses its leader, but no data.",
    options: [
      Option(
        "load", "PATH",
        "Write the lines of the text files under PATH. Default: \(DemoSubcommand.lineCount) generated lines."
      ),
      Option("keep", nil, "Keep the servers' data directories and logs, and print their path."),
      Option(
        "dashboard", nil,
        "Serve the page of 'raftctl dashboard', wait until a browser shows it, and spread the load "
          + "over half a minute. The servers then allow operators."),
    ],
    text: """
      Starts three servers with --peers and --forward-writes on free ports of this machine, and
      writes each line under its own key. During the load it kills the leader with SIGKILL, restarts
      it, and adds a fourth server. At the end it compares the content of the cluster with every
      acknowledged write. Exit status 0: nothing was lost or changed.
      """,
    examples: [
      "raft-kv demo", "raft-kv demo --dashboard", "raft-kv demo --load /usr/share/dict --keep",
    ])
}
