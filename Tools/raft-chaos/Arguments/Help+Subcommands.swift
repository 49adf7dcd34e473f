import RaftCommandLine
import RaftServing

extension Help {
  static let program = Help(
    summary: "Injects faults into real raft-kv servers, and checks that no acknowledged write is "
      + "lost and that the history is linearizable.",
    text: """
      The servers are the built program, with the file store. A preloaded library
      (libraft-faults.so, LD_PRELOAD) separates synced from unsynced data, so that a kill can be a
      power cut. It also makes the disk fill up, fail or hang, and shifts the wall clock. Monotonic
      clocks and kernel timers are not shifted.

      Partitions use network namespaces where the system allows them, as root or in a user
      namespace, and leave nothing behind. Elsewhere, relays between local ports hold back the
      traffic. Clients reach all servers at any time.

      Exit status: 0 no violation; 1 a violation, and the directory with logs, data, history and
      seed is kept and named; 2 a program or library is missing.
      """,
    examples: ["raft-chaos run"])

  private static let shared: [Option] = [
    Option("seed", "N", "The seed for faults and requests. Default: 1."),
    Option("server", "PATH", "The server program. Default: the raft-kv beside this program."),
    Option(
      "store", "file|sqlite",
      "sqlite keeps the map in SQLite, throttles transfers so that kills hit them, and checks the "
        + "databases after each round. Needs the trait SQLite and sqlite3. Default: file."),
    Option(
      "network", "auto|namespaces|relays",
      "How servers are connected. Default: auto, namespaces where they are allowed."),
    Option(
      "round-trip", "MS",
      "Delay all traffic between servers, by relays. Their election timeout is 500 to 900 ms."),
    LinkDelay.jitterOption,
    Option("tls", nil, "Encrypt all connections, and rotate certificates. Needs the trait TLS."),
    Option(
      "self-healing", nil,
      "Start the servers with --peers and --forward-writes, and write at random servers."),
    Option("folder", "DIR", "Where to put each round's directory. Default: a temporary one."),
    Option("keep", nil, "Keep the directories of rounds without violations, too."),
    .format,
    Option("lying-syncs", nil, "Planted bug: syncs do nothing, so a power cut loses their data."),
    Option("stale-reads", nil, "Planted bug: any server serves linearizable reads locally."),
    Option("forgotten-sessions", nil, "Planted bug: clients retry commands without their session."),
  ]

  static let run = Help(
    summary: "Runs clusters under load and faults of all kinds.",
    options: [
      Option("rounds", "N", "How many rounds, each with its own seed. Default: 5."),
      Option("seconds", "N", "How long the faults of each round last. Default: 12."),
      Option("groups", "N", "Run so many groups on five hosts, in place of raft-kv."),
      Option(
        "application", nil, "Run timers, effects and events for clients, in place of raft-kv."),
      Option(
        "only", "WORDS",
        "Families of faults, separated by commas: processes, disks, network, clocks, "
          + "membership, certificates; or single faults, as named by '--format json'. Default: "
          + "all."),
    ] + Self.shared,
    text: """
      Each round bootstraps a cluster of five voters. Clients read and write registers and write
      unique keys, while three sources inject faults concurrently. Other clients retry commands in
      sessions, which must take effect once, compete for a lock, whose fencing tokens must grow, or
      watch all changes, of which none may be missing. Then all faults end: the cluster must recover
      within a minute, every acknowledged write must be on every member, all members must be equal,
      and the history must be linearizable. A server that exits by itself, or reports corruption
      that was not injected, is a violation.

      With --self-healing no operator changes the membership. Instead disks are emptied, never those
      of a majority, and a further server joins by the peer list. Backups are taken under load, and
      each is restored into a new cluster and compared with what clients were told.

      With --groups the keys are spread over groups of three replicas, which are also moved. In the
      end all groups must be without problems, and silent. With --store sqlite they are
      applications on SQLiteMachine, whose leaders run the SQL and log its page changes.

      With --application, RaftClients set, replace and cancel timers at self-healing servers. Each
      write and each timer adds an entry to a journal, with an event for three subscribers and an
      effect that is appended to a file. In the end an acknowledged write must be in the journal
      once, one in doubt at most once, and a rejected one not at all. No timer may be lost, doubled
      or early, no effect lost, and no event skipped without an error. Only one server's clock
      jumps, since timers and idempotency keys follow the clocks of the majority.

      A round's directory, which --keep keeps, has the operations on registers in history.edn, in
      Jepsen's format, for other linearizability checkers. --application has no registers.

      The seed determines the faults and their targets, but not the timing of the processes.
      """,
    examples: [
      "raft-chaos run --rounds 50 --seconds 15",
      "raft-chaos run --self-healing --rounds 30",
      "raft-chaos run --groups 100 --rounds 10",
      "raft-chaos run --application --rounds 20",
      "raft-chaos run --only disks,processes --seed 7 --format json",
    ])

  static let serveJournal = Help(
    summary: "Runs one server of 'run --application', which starts these.",
    options: [
      Option("id", "N", "The node ID. Default: 1."), Option("data", "DIR", "The data directory."),
      Option("api-addr", "HOST:PORT", "The address of the probe and the metrics."),
      Option("raft-addr", "HOST:PORT", "The address for peers and clients."),
      Option("peers", "ADDRS", "The addresses of the initial servers for peers."),
      Option("effects", "FILE", "The file to which effects are appended."),
      Option("store", "file|sqlite", "sqlite keeps the journal in SQLite. Default: file."),
      .allowPlainText, .parent,
    ],
    examples: [
      "raft-chaos serve-journal --data d --effects e --api-addr $API --raft-addr $RAFT --peers $RAFT"
    ])

  static let flips = Help(
    summary: "Repeatedly flips a bit in the sealed data of all three servers at once.",
    options: [
      Option("count", "N", "How often. Default: 60."),
      Option("blocks", "N", "Run trials in which so many servers lose a block or a file instead."),
      Option("groups", "N", "With --blocks: run hosts of so many groups, in place of raft-kv."),
      Option("application", nil, "With --blocks: run an application on RaftServer instead."),
    ] + Self.shared,
    text: """
      Sealed log segments, and the newest snapshot of one server, are changed while servers run or
      are killed. Each time the servers must repair or purge the changed bytes without an operator,
      keep their directories, and take writes again. In the end every acknowledged write must be on
      every member.

      With --blocks, each trial has a new cluster. While the servers run, or after a stop, a kill or a
      power cut, a block of any file reads as zeros, as garbage, as its former content or with an
      error; or the file is truncated, removed, or changed by another program. Servers that end are
      started again. No read may be wrong, and all must work again without an operator. With faults on
      a majority, 2 of 50 trials may need 'raftctl recover', which is then run.
      """,
    examples: ["raft-chaos flips --count 60", "raft-chaos flips --blocks 3 --groups 5 --count 50"])

  static let orchestrate = Help(
    summary: "Operates a cluster under load as an orchestrator does, by its probes and raftctl.",
    options: [
      Option("rounds", "N", "How many operations; each ten have one of every kind. Default: 20."),
      Option("groups", "N", "Run hosts of so many groups, in place of raft-kv."),
      Option(
        "store", "file|sqlite",
        "file keeps the state in memory, sqlite in SQLite, which needs the trait. Default: file."),
      Option("only", "WORDS", "Kinds of operations, separated by commas. Default: all."),
      Option(
        "gate", "readiness|can-stop|both",
        "What allows a server to be stopped: that all are ready, or 'raftctl can-stop'. Default: "
          + "both, one of them in each round."),
      Option(
        "cluster-names", "with|without|both",
        "Whether clusters have names. Default: both, one cluster after the other."),
      Option(
        "timeout", "SECONDS", "After how long a step of the cluster counts as stuck. Default: 120."),
      Option(
        "election-timeout", "MS",
        "The servers' shortest election timeout. Raise it on a machine that is too busy to elect a "
          + "leader within it. Default: 500."),
      Option(
        "autopilot", nil,
        "Servers have zones, prefer one, replace dead voters and take backups. Every fifth round "
          + "ends with the failure of a zone, and then of its voter and its learner alone."),
      Option("seed", "N", "The seed for the operations and their targets. Default: 1."),
      Option("server", "PATH", "The server program. Default: the raft-kv beside this program."),
      Option("folder", "DIR", "Where to put each cluster's directory. Default: a temporary one."),
      Option("keep", nil, "Keep the directories of clusters without violations, too."),
      .format,
      Option("all-at-once", nil, "Planted bug: newDisks empties all servers at the same time."),
    ],
    text: """
      The orchestrator sees /readyz, /livez and the results of raftctl; on hosts it also moves groups
      and drains servers. It restarts a server that exits or fails /livez, and repairs nothing else.
      Clients write at all servers, ready or not. The kinds of operations are:

      \(OperationKind.table)

      It is a violation if an acknowledged write is missing on a replica, a cluster has a write of
      another, a clone becomes ready, a server crashes, the others take no writes while a server is
      stopped that the gate allowed, or a round does not end with a healthy cluster. A new cluster is
      deployed after ten rounds, and after a violation.

      Servers listen on 127.0.0.1. The preloaded library resolves their names, server-PORT.localhost.
      """,
    examples: [
      "raft-chaos orchestrate",
      "raft-chaos orchestrate --groups 12 --store sqlite --seed 7",
      "raft-chaos orchestrate --only newDisks,rollback --gate can-stop --rounds 4",
    ])
}
