import RaftCommandLine
import RaftServing

extension Help {
  static let program = Help(
    summary: "Benchmarks the library. Numbers may have a suffix, as in 500k or 20m.",
    text: """
      Exit status: 0 success; 1 nodes disagreed or something failed; 64 an invalid command line.
      """,
    examples: ["raft-bench in-process"])

  static let inProcess = Help(
    summary: "Measures a cluster in one process, without disk or network.",
    options: [
      Option("members", "N", "Nodes, 1 to 9. Default: 3."),
      Option("clients", "N", "Clients. Default: 256."),
      Option("operations", "N", "Commands in all. Default: 1m."),
      Option("batch", "N", "Commands in one call. Default: 1."),
      Option("payload-bytes", "N", "The size of a command. Default: 0."),
      Option(
        "executor", "NAME",
        "stock, the default: Swift's thread pool; loop: the thread of one event loop; single: "
          + "all tasks on one thread, by an experimental interface, for counting instructions."),
      Option("kill-leader", nil, "Stop the leader when half of the commands are written."),
      Option("keep-log", nil, "Build no snapshots, so that nothing is purged."),
      Option("slow-follower", "MS", "Delay the messages to and from the last node."),
      Option("join", nil, "Add a learner when a third of the commands is written."),
      Option("parts", "N", "Also report each of N equal parts of the commands."),
      Option("flight-records", "N", "Steps that each flight recorder keeps. Default: 8192."),
      Option(
        "slow-clock", "N", "Slow the nodes' clocks N times, to fire fewer timers. Default: 1."),
      Option("echo", "N", "Calls of the echo baseline, at most the clients' calls. Default: 1m."),
      .format,
      Option(
        "sweep", nil,
        "The whole table: 1 to 4096 clients and batches of four, with the executors loop and "
          + "stock; medians of interleaved processes."),
      Option("rounds", "N", "How often --sweep measures each row. Default: 5."),
      Option("plot", "FILE", "Where --sweep draws its table (SVG)."),
    ],
    text: """
      The stores are in memory, and the state machine does nothing. Each client has one write in
      flight. Time runs from the start of the first node until all is applied; then all nodes must
      agree.
      """,
    examples: ["raft-bench in-process --clients 64 --operations 200k --executor loop"])

  static let embeddedLoad = [
    Option("clients", "LIST", "The numbers of calls in flight to measure. Default: 4,256."),
    Option("seconds", "N", "The length of each measurement. Default: 4."),
    Option("value-bytes", "N", "The size of a value. Default: 256."),
    Option("keys", "N", "The number of keys. Default: 100k; the rows that read have at most 10k."),
    Option(
      "via", "leader|follower",
      "The server at which a client reads, also one of etcd. Default: leader."),
    Option("groups", "N", "The number of groups in the rows that have some. Default: 1000."),
    Option(
      "archive", "DIR", "Also measure with the log archived each second; its files stay in DIR."),
    Option(
      "upload", "COMMAND",
      "With --archive: archive each 10 s instead, and upload each file as RAFT_BACKUP_COMMAND does."
    ),
  ]

  static let embedded = Help(
    summary: "Measures the calls of an application on durable servers with default options.",
    options: Self.embeddedLoad + [
      Option(
        "calls", "LIST", "The rows to measure. Default: all; those of etcd if it is installed."),
      Option("rounds", "N", "Report the medians of N alternating runs. Default: 3."),
      Option("libraft", "PATH", "Also measure this program, built from .ci/programs/libraft.c."),
      Option("plot", "FILE", "Draw the rates of the main rows as SVG."),
      Option("directory", "DIR", "Where temporary data goes. Default: the working directory."),
      Option("first-port", "PORT", "Use six loopback ports from this one on. Default: free ones."),
      Option(
        "operations", "N",
        "Instead, make N calls at one server, on its thread and with a slowed clock, for counting "
          + "instructions. The rows write and batch then have empty commands."),
      .format,
    ],
    text: """
      Three processes replicate a dictionary or a table, and tasks in the first one each make one
      call after another. Each run has a new cluster. CPU and sleeps are those of all servers, and
      allocations those of the first. The rows that write are:

        operation        RaftServer.write of a ReplicatedOperation at the leader
        key              the same with a new idempotency key each time
        follower         the same at a follower
        event            an operation that publishes its key
        subscriber       the same with one subscriber at the leader
        client           an operation through a RaftClient in the leader's process
        transfer         transfers among a million accounts, of which half are rejected by a throw
        plain-transfer   the same with an operation that cannot throw
        groups           operations on random groups of a RaftHost
        sql              a SQLiteOperation that inserts a row; it needs the trait SQLite
        sql-groups       the same on random groups
        write            RaftServer.write of a plain Codable command
        node             RaftNode.write of that command
        batch            commands of raw bytes, all in one call of RaftServer.write(contentsOf:)
        libraft          the load of the row batch, on libraft
        libraft-calls    raw bytes on libraft, with one call for each write

      All reads are linearizable, and a wrong result ends the run. In the names of the figures, each
      call counts as a write. The rows that read are:

        query            RaftClient.read of a ReplicatedQuery, in the leader's process
        mix              nine such reads to one RaftClient.write
        server-query     RaftServer.read of that query at the leader
        sql-row          RaftServer.read of one row by its primary key; it needs the trait SQLite
        sql-row-client   the same through a RaftClient
        sql-list         RaftServer.read of 100 rows
        sql-list-client  the same through a RaftClient
        etcd-range       the load of the row query, as Range over gRPC on three servers of etcd
        etcd-mix         the load of the row mix, as Range and Put

      etcd's callers run in the measuring process, on up to four connections. CPU includes them,
      and clientCPUMicroseconds is their part of it.
      """,
    examples: [
      "raft-bench embedded --clients 1,64,256",
      "raft-bench embedded --calls query,etcd-range,mix,etcd-mix --clients 1,64,256",
      "raft-bench embedded --calls query,etcd-range --via follower",
    ])

  static let state = Help(
    summary: "Measures three servers with a large state in SQLite.",
    options: [
      Option("sizes", "LIST", "The sizes of the database in bytes. Default: 500m,5000m."),
      Option("seconds", "N", "How long rates of inserts are measured. Default: 10."),
      Option("server", "PATH", "Measure this raft-kv with --store sqlite instead."),
      Option("directory", "DIR", "Where the data is put: six times the last size. Default: ."),
      .format,
    ],
    text: """
      Each server turns a request into one call of RaftServer.execute, so the build needs the trait
      SQLite. 64 clients insert rows of 256 bytes under random keys; so does dqlite-benchmark, if it is
      installed. Rows of 2000 bytes then fill the database. At each size it reports disk, memory, and
      the medians of five snapshots and of five restarts after SIGKILL. Last, a new member joins under
      load.
      """,
    examples: ["raft-bench state --sizes 500m,5000m --directory /var/tmp"])

  static let groups = Help(
    summary: "Measures three servers that each have a replica of many groups.",
    options: [
      Option("groups", "LIST", "The numbers of groups; each is one row. Default: 1000."),
      Option("store", "file|sqlite", "sqlite keeps each group in a database. Default: file."),
      Option("peer", nil, "Also measure the streams of nats-server, up to 1000."),
      Option("seconds", "N", "How long idling and each rate are measured. Default: 10."),
      Option("directory", "DIR", "Where temporary data goes. Default: the working directory."),
      .format,
    ],
    text: """
      The servers are processes with durable logs and default options. Each group gets one write, and
      then idles: CPU, memory, threads and descriptors are those of the server that uses most. One
      server is killed; the failover ends when every group has acknowledged a write. Its start ends
      when it is ready. 64 clients then write at all servers, to 1000 groups and to one. Last, all
      servers are killed; the start of the cluster ends when every group has acknowledged a write.

      With sqlite, which needs the trait SQLite, it also reports the disk space after idling, and the
      most threads and descriptors during the whole run. Up to 200 idle groups each get two
      linearizable queries: the first wakes the database, and the second finds it awake.
      """,
    examples: [
      "raft-bench groups --groups 100,1000,10000 --peer --format json",
      "raft-bench groups --groups 2000 --store sqlite",
    ])

  static let cluster = Help(
    summary: "Measures real servers: raft-kv, and etcd where it is installed.",
    options: [
      Option("servers", "N", "Servers in each cluster, 1 to 9. Default: 3."),
      Option("clients", "LIST", "The numbers of clients to measure. Default: 1,16,64,256."),
      Option("rounds", "N", "How often each number is measured. Default: 3."),
      Option("seconds", "N", "The length of each measurement. Default: 3."),
      Option("value-bytes", "N", "The size of a value. Default: 256."),
      Option(
        "keys", "N",
        "Keys to choose from; all are written beforehand. Default: 100k, or 1k with --round-trip."),
      Option("reads", "PERCENT", "The share of linearizable reads. Default: 0."),
      Option(
        "round-trip", "LIST",
        "Milliseconds between the servers, such as 2,20,60; each gets new clusters. Clients are "
          + "not delayed. The default systems are then raft-kv and etcd."),
      LinkDelay.jitterOption,
      Option("pause", "MS", "Clients wait for a random time up to this after each response."),
      Option(
        "etcd-api", "grpc|gateway",
        "grpc needs h2load, uses one key, and can neither pause nor mix reads and writes; gateway "
          + "is etcd's slower JSON gateway. Default: grpc where possible."),
      Option(
        "only", "NAMES",
        "The systems, separated by commas: raft-kv, raft-kv-followers, raft-kv-tls, etcd (the "
          + "default is these four); raft-kv-sessions, where writes take effect once; or sql, the "
          + "servers of the subcommand state."),
      Option("server", "PATH", "The server program. Default: the raft-kv beside this program."),
      Option(
        "server-options", "WORDS", "Further options of raft-kv, such as '--snapshot-after 0'."),
      Option("directory", "DIR", "Where temporary data goes. Default: the working directory."),
      Option(
        "overload", "SECONDS",
        "Instead, overload raft-kv with ten times --clients (256 by default), which retry at "
          + "once when rejected. Exit status 1 if throughput is below 80 % of its best, then or "
          + "two seconds later, if a request gets neither a result nor a proper rejection, or if "
          + "the leader changes."),
      .format,
      Option(
        "plot", "FILE",
        "Where latency is drawn against throughput (SVG). With several round trips, the latency "
          + "of the fewest clients and the throughput of the most are drawn against them."),
    ],
    text: """
      Each server is a process with its data on disk. Clients on one thread send HTTP requests to
      the leader, each with one in flight. The systems take turns. Results are medians, but errors
      are summed. CPU is that of all servers of a system, per request. With raft-kv-followers the
      clients are spread over the followers, which forward their writes.
      """,
    examples: [
      "raft-bench cluster --only raft-kv,raft-kv-followers --clients 1,64",
      "raft-bench cluster --round-trip 2,20,60 --clients 16,256 --plot distance.svg",
    ])

  static let curves = Help(
    summary: "Measures how costs grow with the work.",
    options: [
      Option("only", "NAME", "One curve: members, payload, log, slow or learner."),
      Option("rounds", "N", "How often each point is measured. Default: 5."),
      .format,
      Option("plot", "FILE", "Where the curves are drawn (SVG)."),
    ],
    text: """
      With 256 clients and the executors loop and stock: by the number of members, by the size of a
      command, as a log grows to ten million entries, with a slow follower, and while a learner
      catches up. Each point is the median of interleaved processes.
      """,
    examples: ["raft-bench curves --only members --plot curves.svg"])

  static let engine = Help(
    summary: "Measures steps of the pure engine, without threads, disk or network.",
    options: [
      Option("members", "N", "Voters, 3 to 9. Default: 3."),
      Option("rounds", "N", "How often each scenario runs. Default: 2000."),
      Option(
        "scenario", "NAME",
        "write, heartbeat, read, election, membership, transfer or snapshot. Default: all."),
      .format,
    ],
    text: """
      64 equal clusters run a scenario in lockstep. Blocks of 64 equal steps are timed on the
      thread's own clock, and reported as medians by input and state. All nodes must commit all
      entries, and equal inputs must give equal engines.
      """,
    examples: ["raft-bench engine --scenario write"])

  static let encoding = Help(
    summary: "Compares size and median time of a handwritten and a Codable command encoding.",
    examples: ["raft-bench encoding"])

  static let log = Help(
    summary: "Measures a log store alone.",
    options: [
      Option("store", "file|rocksdb", "The store; rocksdb needs the trait RocksDB. Default: file."),
      Option(
        "beside", "rocksdb",
        "Also measure plain RocksDB: a thread for each writer, synced writes with group "
          + "commit, no deletions. Needs the trait RocksDB."),
      Option("entry-bytes", "N", "The size of an entry. Default: 256."),
      Option("writers", "N", "Writers. Default: 64."),
      Option("seconds", "N", "How long they write. Default: 5."),
      Option("directory", "DIR", "Where the temporary log goes. Default: the working directory."),
      Option("reopen", "N", "Instead, measure opening a log of N entries, each in its own record."),
      .format,
    ],
    text: """
      Each writer appends one entry and waits until it is durable; one thread acts for all, as a
      node's core does. Entries 64 MiB behind are purged. In turns with it, the bare disk is
      measured: pwrite and fdatasync on a prewritten file, with the size of one append, 1 MiB and 4
      MiB.
      """,
    examples: ["raft-bench log --writers 8", "raft-bench log --reopen 10m"])
}
