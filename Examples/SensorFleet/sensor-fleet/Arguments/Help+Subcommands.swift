import RaftCommandLine
import RaftServing

extension Help {
  static let program = Help(
    summary: "A store for the readings of many devices, sharded over servers that agree through "
      + "Raft on the placement of each shard.",
    text: """
      Exit status:
        0    success
        1    failure; standard error says why
        2    a given address, port, directory or file cannot be used
        3    query, devices, export: there is none of this name; ingest: rows were rejected,
             or overwrote those of another series or time
        4    ingest: it is not known if all readings are stored; devices, export: incomplete
        64   the command line is not valid
        130  ended by Ctrl-C, 143 by SIGTERM (serve stops gracefully then, and exits with 0)
      """,
    examples: ["sensor-fleet demo"])

  private static let advanced: [Option] = [
    Option("heartbeat-interval", "MS", "How often the leader sends heartbeats. Default: 100."),
    Option(
      "election-timeout", "MS",
      "The minimum election timeout; the maximum is twice that. Default: 1000."),
    Option(
      "recent-size", "MIB",
      "How much of the new readings stays in memory and in the log before it is merged into "
        + "compact blocks. Default: 32."),
    .transport, .allowPlainText, .tlsMode, .tlsNames, .tlsMembers, .browserNames, .shutdownDelay,
    .parent,
    Option(
      "allow-cuts", nil,
      "Accept POST /cut?servers=N,N&milliseconds=N: send nothing to these servers for that "
        + "time; with &disk, reject readings; with &clock-days=N, shift the clock. For fault tests."
    ),
  ]

  static let serve = Help(
    summary: "Runs one server of the fleet until SIGTERM or Ctrl-C.",
    options: Option.server(data: "The directory for the log and the readings. Required.") + [
      Option("found", nil, "Bootstrap a new cluster, if the directory belongs to none."),
      Option("join", "ADDR", "Join the cluster of this server, if the directory belongs to none."),
      Option("zone", "NAME", "The rack or room, which may fail as a whole. Default: zone-N."),
    ] + Option.group("Advanced", advanced),
    text: """
      When both ports are open, one line of JSON on standard output names the real addresses. GET /
      shows the fleet in a browser. A directory belongs to one server of one fleet. A server that
      has other addresses than before tells the others. One that has lost its data gets it again
      from them: start it with an empty directory and --join, even if it bootstrapped the cluster.
      GET /livez and /readyz return 200, or 503 with the reason, and need no credentials.
      """,
    examples: [
      "sensor-fleet serve --id 1 --api-addr localhost:23001 --raft-addr localhost:24001 --data f1 \\",
      "                   --found",
      "sensor-fleet serve --id 2 --api-addr localhost:23002 --raft-addr localhost:24002 --data f2 \\",
      "                   --join localhost:23001",
    ])

  static let clientOptions = Option.client(port: 23001, seconds: 20) + Option.clientSecurity

  static let found = Help(
    summary: "Creates the shards, and places them on the servers in service.",
    options: Self.clientOptions + [
      Option("shards", "N", "How many shards; this cannot be changed. Default: 32."),
      Option("replicas", "N", "How many servers hold each shard. Default: 2."),
      Option("in-motion", "N", "How many shards may be filled at once. Default: 4."),
    ],
    text: "Do it once, when the first servers run; servers may come and go later.",
    examples: ["sensor-fleet found --shards 64 --replicas 3"])

  static let leave = Help(
    summary: "Moves a server's shards to others, then removes the server.",
    operands: ["ID"], options: Self.clientOptions,
    text: """
      Returns at once; 'sensor-fleet status' shows the progress. The server loses its vote at once,
      and its process ends when others have its shards. It may join again, with an empty directory.
      Also remove a server that is permanently lost: its vote is missing until then.
      """,
    examples: ["sensor-fleet leave 3"])

  static let abandon = Help(
    summary: "Gives up the shards whose last copy was lost with a server.",
    operands: ["ID"],
    options: Self.clientOptions + [
      Option("yes", nil, "Confirm that their readings are removed permanently.").commandLineOnly
    ],
    text: """
      The shards begin again, empty, so that their devices can write and the server can leave.
      Without --yes, it only names them. All other servers must be upgraded, or have left.
      """,
    examples: ["sensor-fleet abandon 3 --yes"])

  static let status = Help(
    summary: "Shows what is at risk and what moves, the servers, and their shards.",
    options: Self.clientOptions + [
      Option("history", nil, "Also the latest changes of the shards' assignments.")
    ],
    examples: ["sensor-fleet status --cluster 127.0.0.1:23002"])

  static let demo = Help(
    summary: "Shows that a fleet which loses and gains servers loses no reading.",
    options: [
      Option("csv", "FILE", "Send these readings instead of generated ones."),
      Option("seed", "N", "Decides the generated readings and which server is killed. Default: 1."),
      Option("keep", nil, "Keep the servers' data directories."),
    ],
    text: """
      Runs five processes on this machine while devices send readings: one server is killed, a sixth
      joins, one leaves, the killed one comes back. In the end every acknowledged reading is read
      back. Takes less than 90 seconds and leaves nothing behind.
      """,
    examples: ["sensor-fleet demo"])

  static let verify = Help(
    summary: "Causes faults under load; no acknowledged reading may be lost.",
    options: [
      Option("runs", "N", "How many runs. Default: 1."),
      Option(
        "seed", "N", "The first run's seed: it decides the order of the faults. Default: 1."),
    ],
    text: """
      Each run has five processes. It kills a primary, a backup and the leader of the log, suspends
      a primary for longer than it owns its shards, cuts two servers off, and sets a clock years
      ahead or back while a retention is in force. With odd seeds, one server comes back with an
      empty directory, and one has a full disk; with even seeds, one leaves and joins again, and one
      comes back at new addresses. The program ends after the first run in which an acknowledged
      reading is missing or stored twice, two servers acknowledged readings of one shard in one
      epoch, or the servers have different histories.
      """,
    examples: ["sensor-fleet verify --runs 20"])

  static let bench = Help(
    summary: "Measures how many readings a second are stored.",
    options: [
      Option("seconds", "N", "How long. Default: 10."),
      Option(
        "readings", "N",
        "Store so many instead, like 20k or 1g, and measure disk, memory, restart and queries, too."
      ),
      Option(
        "influxd", "PATH",
        "With --readings: measure the server of InfluxDB 1.x in the same way, afterwards."),
      Option(
        "batch", "N",
        "How many readings come in one request. Default: 500; with --readings, 5000."),
      Option("clients", "N", "How many requests are in flight. Default: 16."),
      Option("servers", "N", "How many servers. Default: 3."),
      Option("replicas", "N", "How many servers hold each shard. Default: 2."),
      Option("shards", "N", "How many shards. Default: 8."),
    ],
    text: """
      Runs servers as processes of this machine, which also runs the clients. A batch comes from one
      device. It is acknowledged when all replicas in sync have synced it to their disks.

      With --readings, a batch has readings of 100 devices, two values each. The table has the
      processor time of all servers, also for what they do within 5 s of the last reading; then the
      disk is measured. Restart is the time until a query succeeds. Times of queries are medians.
      All readings are counted in the end; the command fails if one is missing.
      """,
    examples: [
      "sensor-fleet bench --seconds 20 --clients 32",
      "sensor-fleet bench --readings 10m --influxd /usr/bin/influxd",
    ])
}
