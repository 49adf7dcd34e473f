import RaftCommandLine
import RaftServing

extension Guide {
  static let program = Guide(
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

  static let run = Guide(
    summary: "Runs clusters under load and faults of all kinds.",
    options: [
      Option("rounds", "N", "How many rounds, each with its own seed. Default: 5."),
      Option("seconds", "N", "How long the faults of each round last. Default: 12."),
      Option("groups", "N", "Run so many groups on five hosts, in place of raft-kv."),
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
      end all groups must be without problems, and silent.

      The seed determines the faults and their targets, but not the timing of the processes.
      """,
    examples: [
      "raft-chaos run --rounds 50 --seconds 15",
      "raft-chaos run --self-healing --rounds 30",
      "raft-chaos run --groups 100 --rounds 10",
      "raft-chaos run --only disks,processes --seed 7 --format json",
    ])

  static let flips = Guide(
    summary: "Repeatedly flips single bits in one server's sealed data.",
    options: [Option("count", "N", "How many bits, one at a time. Default: 60.")] + Self.shared,
    text: """
      Sealed log segments are changed while the server runs, and those and the newest snapshot while
      it does not. Each time the server must name the corrupt file, and be rebuilt from its peers
      without an operator, while the cluster stays available. In the end every acknowledged write
      must be on every member.
      """,
    examples: ["raft-chaos flips --count 60"])
}
