import RaftCommandLine

extension Help {
  static let connecting = [
    Option("timeout", "TIME", "How long a server may take, as in 5s or 2m. Default: 10s."),
    Option(
      "tls", "DIR",
      "Encrypt the connections. DIR has the trusted authorities ca.crt, and an operator's "
        + "certificate tls.crt with its key tls.key."),
    Option(
      "token-file", "FILE", "The file with a token that may operate, in place of a certificate."),
    tableFormat,
  ]
  static let access = """
    An address is the HOST:PORT of a raft port; without one, RAFTCTL_ADDR is used. The server must
    allow operators:
    ServerOptions.allowsOperators, or raft-kv serve --allow-operators. Under TLS the operator is the
    client 'admin', unless the server names others.
    """

  static let status = Help(
    summary: "Shows the leader and the progress of each running server.",
    operands: ["ADDRS"], options: connecting,
    text: """
      Asks the servers in ADDRS, separated by commas, and the members that they know. The exit status
      is 0 if all respond, one leads a majority, and writes neither fail nor are slow at any of them.

      BUILD is the beginning of the build ID of a server's program, as 'file' prints it. SUPPORTS is
      the newest version of the state machine that the program has.

      \(access)
      """,
    examples: ["raftctl status 10.0.0.1:7000", "raftctl status a:7000,b:7000 --format json"])

  static let top = Help(
    summary: "Shows slow calls, and the operations, queries and groups with the most time.",
    operands: ["ADDRS"],
    options: [
      Option("total", nil, "The figures since each server's start. Default: the last 30 to 60 s."),
      Option("limit", "N", "How many rows each table has. Default: 20."),
    ] + connecting,
    text: """
      Asks the servers in ADDRS, separated by commas, and the members that they know, and adds up their
      figures; no group is woken. A call is slow from ServerOptions.slowCallThreshold on. TIME is how
      long the calls ran, without waiting for a thread or a commit. A name in parentheses stands for
      calls that have no listed name. The exit status is 0 if all servers report their calls.

      A server does not respond while an operation in memory blocks its thread. Its log and its /readyz
      then name that operation.

      \(access)
      """,
    examples: ["raftctl top 10.0.0.1:7000", "raftctl top a:7000 --total --format json"])

  static let dashboard = Help(
    summary: "Serves a live, read-only page about a cluster on this machine.",
    operands: ["ADDRS"],
    options: connecting.filter { $0.name != "format" }
      + [Option("port", "N", "The port of the page on 127.0.0.1. Default: a free one.")],
    text: """
      Prints the address of the page, and runs until it is interrupted. It asks the given servers and the
      members that they know with your credentials, and goes on when a server fails. Every user of this
      machine can read the page.

      \(access)
      """,
    examples: ["raftctl dashboard 10.0.0.1:7000 --port 8300"])

  static let groups = Help(
    summary: "Shows the groups of running hosts, those with problems first.",
    operands: ["ADDRS"],
    options: [Option("limit", "N", "How many groups are listed. Default: 20.")] + connecting,
    text: """
      Asks the servers in ADDRS, separated by commas, and the members that they know; no group is woken.
      The exit status is 0 if all respond, are ready, and know of no problem.

      \(access)
      """,
    examples: ["raftctl groups 10.0.0.1:7000", "raftctl groups a:7000 --limit 10k --format json"])

  static let transfer = Help(
    summary: "Transfers leadership to another voter.",
    operands: ["ADDR"],
    options: [Option("to", "ID", "The new leader. Default: the leader chooses.")] + connecting,
    text: "Any member takes the request.\n\n\(access)",
    examples: ["raftctl transfer 10.0.0.1:7000 --to 2"])

  static let remove = Help(
    summary: "Removes a member from its cluster.",
    operands: ["ID", "ADDR"], options: connecting,
    text: """
      Any member takes the request. It is rejected if the voters that remain and respond would be no
      majority. A removed server rejoins only with an empty directory. Drain a host first.

      \(access)
      """,
    examples: ["raftctl remove 3 10.0.0.1:7000"])

  static let promote = Help(
    summary: "Makes a learner a voter.",
    operands: ["ID", "ADDR"], options: connecting,
    text: """
      Any member takes the request. If the learner has not caught up within the timeout, the exit status
      is 4, and it is still promoted later.

      \(access)
      """,
    examples: ["raftctl promote 4 10.0.0.1:7000"])

  static let demote = Help(
    summary: "Makes a member a permanent learner.",
    operands: ["ID", "ADDR"], options: connecting,
    text: """
      Any member takes the request. It is rejected if the voters that remain and respond would be no
      majority. A host's replicas move to the others; while they do, the exit status is 4.

      \(access)
      """,
    examples: ["raftctl demote 4 10.0.0.1:7000"])

  static let drain = Help(
    summary: "Moves all replicas of a host, running or not, to the others.",
    operands: ["ID", "ADDR"], options: connecting,
    text: """
      Any host takes the request. If replicas are still moving at the timeout, the exit status is 4, and
      the moves continue; repeat the command to wait for them. The host gets no replicas until 'resume'.

      \(access)
      """,
    examples: ["raftctl drain 4 10.0.0.1:7000 --timeout 4m"])

  static let resume = Help(
    summary: "Lets a drained host get replicas and leaderships again.",
    operands: ["ID", "ADDR"], options: connecting,
    text: "'rebalance' then gives it replicas of existing groups.\n\n\(access)",
    examples: ["raftctl resume 4 10.0.0.1:7000"])

  static let removeGroup = Help(
    summary: "Removes a group of running hosts, with all its data.",
    operands: ["NAME", "ADDR"],
    options: [Option("delete-data", nil, "Confirm the removal. Required.").commandLineOnly]
      + connecting,
    text: """
      Any host takes the request. Only a backup brings the group back. The exit status is 3 if there is
      no such group.

      \(access)
      """,
    examples: ["raftctl groups remove acme 10.0.0.1:7000 --delete-data"])

  static let skip = Help(
    summary: "Skips an entry that ends the servers, or removes a timer or an effect.",
    operands: ["ITEM", "ADDR"],
    options: [Option("group", "NAME", "The group, if the server is a host that has it.")]
      + connecting,
    text: """
      ITEM is the index of the entry at which the servers have paused, or the ID of a timer or an
      effect, as their logs give it. No server applies that entry's command, and they go on without a
      restart. This is rejected unless all servers run, and none may have applied the entry.

      If the entry fires a timer, that is removed, also if it recurs. So is the completion of an effect.

      If the replica at ADDR has diverged, and ITEM is the entry that its status names, its state is
      accepted instead. Other replicas that have diverged then take that state.

      \(access)
      """,
    examples: ["raftctl skip 4711 10.0.0.1:7000"])

  static let rebalance = Help(
    summary: "Spreads the replicas of running hosts over their servers and zones.",
    operands: ["ADDR"],
    options: [
      Option("at-once", "N", "How many groups move at a time. Default: 4."),
      Option("per-second", "N", "How many moves begin in a second at most. Default: 10."),
    ] + connecting,
    text: """
      Groups with too few replicas get more, also those that were placed by hand. Groups with a replica
      on a server that is down are left as they are. The command runs until it is done; each time the
      timeout has passed, it reports its progress, or ends after Ctrl-C.

      \(access)
      """,
    examples: ["raftctl rebalance 10.0.0.1:7000 --at-once 16"])

  static let canStop = Help(
    summary: "Says whether a server can be stopped now without costing a majority.",
    operands: ["ID", "ADDR"], options: connecting,
    text: """
      Any member takes the request, and asks the others. The exit status is 0 if the cluster, and each
      group of a host, keeps a majority of ready voters without that server, and 1 with the reason if
      not. Stop one server at a time: the response reserves nothing.

      \(access)
      """,
    examples: ["raftctl can-stop 3 10.0.0.1:7000"])

  static let state = Help(
    summary: "Prints the state of a Codable state machine as JSON.",
    operands: ["SOURCE"],
    options: [
      Option("group", "NAME", "The group, if SOURCE is a running host or the backup of one."),
      Option("local", nil, "Take what this server has applied, which needs no majority."),
    ] + connecting.dropLast(),
    text: """
      SOURCE is the address of a running server, a backup, or the directory of a stopped server. A
      running server builds a snapshot, which has every write that was acknowledged before. Of a
      directory, the newest snapshot is shown, without the entries after it. Standard error says
      through which entry the state goes. The state must fit into memory.

      Numbers have all their digits, and Data is in Base64. NaN and the infinities are strings.

      \(access)
      """,
    examples: ["raftctl state 10.0.0.1:7000", "raftctl state tenants.backup --group acme"])

  static let backUp = Help(
    summary: "Writes the state of a running cluster to a file.",
    operands: ["FILE", "ADDR"],
    options: [
      Option("local", nil, "Take what this server has applied, which needs no majority.")
    ] + connecting,
    text: """
      Any replica takes the request, and the file has every write that was acknowledged before. It
      replaces FILE only when it is complete and verified. The timeout applies to each piece, and
      progress goes to standard error. ServerOptions.restore, or raft-kv serve --restore, starts a new
      cluster from the file.

      If FILE is -, the backup goes to standard output, and is not verified. It is whole only if the exit
      status is 0.

      For a host, FILE must not exist. It becomes a directory with all groups, each as of a moment of
      its own. If a group fails for longer than the timeout, it is named, and the exit status is 1;
      FILE then has the others, and is marked as incomplete. With --local, that is also so if the
      host has no replica of a group.

      \(access)
      """,
    examples: ["raftctl backup orders.backup 10.0.0.2:7000"])

  static let restoreBackup = Help(
    summary: "Restores the groups of a backup into running hosts, or replaces one.",
    operands: ["FILE", "ADDR"],
    options: [
      Option("group", "NAME", "Only this group. Default: all that the backup has.").commandLineOnly,
      Option("replace", nil, "Overwrite the data of one group that exists.").commandLineOnly,
      Option("resume", nil, "Let restored effects and timers act at once.").commandLineOnly,
    ] + connecting,
    text: """
      FILE is the directory that 'backup' wrote; it is sent to the servers. Without --replace no data is
      overwritten, so repeat the command after a failure. A group that was created empty or from another
      backup is left alone and named, as is one that an incomplete backup lacks. The exit status is then
      1, and also if nothing was left to restore. To restore a whole cluster whose application creates
      groups by itself, use ServerOptions.restore. Progress goes to standard error.

      With --replace, the group serves its old state until most of its servers have stored the backup.
      Requests then wait for a second or so, and get the restored state; all later writes of the old
      state are deleted. --group is needed unless the backup has only one group, and with it FILE can
      also be the file of any group or server. After a failure the group is unchanged, unless the
      message says that the replacement is not confirmed. The exit status is 3 if there is no such group.

      A restored group with pending effects or due timers holds both, and the command says so. It serves
      reads and writes. Compare it with the outside world, and then run 'effects resume'.

      \(access)
      """,
    examples: [
      "raftctl backup restore tenants.backup 10.0.0.7:7000",
      "raftctl backup restore tenants.backup 10.0.0.7:7000 --group acme --replace",
    ])

  static let extractBackup = Help(
    summary: "Checks a backup, and writes the state machine's own bytes in it to a new file.",
    operands: ["FILE", "OUTPUT"], options: [tableFormat],
    text: "For a state in SQLite, OUTPUT is a database that sqlite3 opens.",
    examples: ["raftctl backup extract orders.backup orders.sqlite"])

  static let replayArchive = Help(
    summary: "Turns an archived log into a backup as of any point in time.",
    operands: ["DIR", "OUTPUT"],
    options: [
      Option(
        "until", "POINT",
        "'2027-01-02 09:30:00Z', a time with another zone, '10m ago', 'entry 1234' or 'end'. Default: end."
      ),
      Option("group", "NAME", "Only this group of a host. Default: all that existed at the point."),
      tableFormat,
    ],
    text: """
      DIR is the directory of a BackupSchedule with logEvery, or that of one cluster in there. No server
      is asked, and no effect is performed. OUTPUT must not exist; it becomes an ordinary backup with
      exactly the entries up to the point. Progress goes to standard error. The exit status is 1 if the
      point cannot be restored, and 'backup verify DIR' lists those that can.

      The end of a host's archive is the last moment that the logs of all groups have. A group whose log
      ends much earlier is restored to its own end, and is named.

      This is for a state in SQLite. For one in memory, the application calls LogArchive.replay.
      """,
    examples: ["raftctl backup replay /backups acme.backup --group acme --until '10m ago'"])

  static let verifyBackup = Help(
    summary: "Reads a whole backup, checks it, and describes it.",
    operands: ["FILE"],
    options: [
      Option(
        "max-age", "DURATION",
        "For the directory of a schedule: fail if any group's newest state is older, as in 10m."),
      tableFormat,
    ],
    text: """
      The exit status is 0 for an intact backup, and 1 for a truncated, corrupt or incomplete one. For
      the directory of a host, the output names the file of each group, which is a backup by itself.

      If FILE is the directory of a BackupSchedule, or a copy of its bucket, it reads all files in there, and
      prints the ranges that can be restored. The exit status is 1 if a file is faulty, or if the archive's
      end cannot be restored.
      """,
    examples: ["raftctl backup verify orders.backup", "raftctl backup verify /backups"])
}
