import RaftCommandLine
import RaftServing

extension Help {
  static let program = Help(
    summary: "Lets real servers and hosts grow old, and checks that age costs them nothing.",
    text: """
      Exit status: 0 no finding; 1 a process ended by itself, data was wrong or a figure rose, and
      the directory with logs and data is kept and named; 2 this build lacks the trait SQLite, or
      the directory cannot be used.
      """,
    examples: ["raft-endurance run"])

  static let run = Help(
    summary: "Ages four clusters: servers and hosts, in memory and on SQLite.",
    options: [
      Option("minutes", "N", "The time over which the rounds are spread. Default: 60."),
      Option("rounds", "N", "The rounds of each cluster. Default: 2000 for each hour."),
      Option("only", "KINDS", "Only these clusters, separated by commas: \(Self.kinds)."),
      Option("directory", "DIR", "Where the data goes. Default: that of temporary files."),
      Option("plot", "FILE", "Draw the trends into this SVG file."),
      Option("samples", "FILE", "Write the figures of every round into this CSV file."),
      Option("first-port", "N", "Use 72 loopback ports from this one on. Default: free ones."),
    ],
    text: """
      Each round makes the same calls, of every kind, and leaves the state as large as it was. A
      round of sqlite-servers has 500 separate commits, and one of sqlite-hosts has 112 effects with
      queues. No round is left out, so the run takes longer if the computer or its disk is too slow.

      The leader and one follower of each cluster grow old, and are measured after each round. The
      third process is killed, stopped and elected in turn. All threads have stacks of 256 KiB.

      At the end, a new cluster works beside each old one for a few more minutes. An old process
      may need at most 1.1 times the CPU of a new one for the same calls. Then the old processes are
      restarted, and must have all their data.
      """,
    examples: [
      "raft-endurance run --directory /dev/shm --plot endurance.svg",
      "raft-endurance run --minutes 3 --only memory-servers,memory-hosts",
    ])

  static let serve = Help(
    summary: "Runs one server or host of 'run', which starts these.",
    options: [
      Option("kind", "KIND", "One of \(Self.kinds)."),
      Option("id", "N", "The node ID. Default: its position among the peers."),
      Option("data", "DIR", "The data directory."),
      Option("backups", "DIR", "The directory for the backups of the cluster."),
      Option("api-addr", "HOST:PORT", "The address at which 'run' steers it."),
      Option("raft-addr", "HOST:PORT", "The address for peers and clients."),
      Option("probes-addr", "HOST:PORT", "The address of the probes and the metrics."),
      Option("peers", "ADDRS", "The addresses of all servers for peers."),
      .parent,
    ],
    examples: [
      """
      raft-endurance serve --kind memory-servers --data d --backups b --peers $RAFT \\
          --api-addr $API --raft-addr $RAFT --probes-addr $PROBES
      """
    ])

  private static let kinds = ClusterKind.allCases.map(\.rawValue).joined(separator: ", ")
}
