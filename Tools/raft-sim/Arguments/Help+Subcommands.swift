import RaftCommandLine
import RaftSimulator

extension Help {
  static let program = Help(
    summary: "Injects faults into a simulated cluster, and checks that the protocol holds.",
    text: """
      A seed determines a whole run, on every machine: the number of nodes, lost messages, power
      cuts. With engines, a step is one input to one engine. With nodes, which include their
      runtime, it is one job on the thread that all tasks share. After the last step the faults end,
      and the cluster must recover within a deadline.

      Exit status: 0 no violation; 1 a violation or too little coverage, which standard error names;
      64 an invalid command line.
      """,
    examples: ["raft-sim run --seeds 1..1000 --jobs 4"])

  private static let steps = Option("steps", "N", "Steps before the faults end. Default: 100000.")
  private static let jobs = Option("jobs", "N", "How many processes run at once. Default: 1.")
  private static let profiles = TextTable.aligned(
    Profile.all.map { ["", $0.name, $0.summary] }, left: 3)
  private static let selections = Option.group(
    "Faults, ambushes (faults that wait for a protocol event) and client calls, by their stable numbers",
    Scenario.Piece.allCases.map(\.rawValue).flatMap { kind in
      [
        Option("only-\(kind)", "LIST", "Keep only these \(kind), as in 3,7-12, or none."),
        Option("without-\(kind)", "LIST", "Leave these \(kind) out."),
      ]
    })
  private static let scenario =
    [
      Option("engine", nil, "Run engines, the protocol alone. This is the default."),
      Option("node", nil, "Run whole nodes."),
      Option("coordination", nil, "Run RaftCoordination with clients that retry, lock and watch."),
      Option("cluster", nil, "Run servers that form a cluster, lose disks and forward writes."),
      Option("effects", nil, "Run such servers whose leader runs commands and logs their effects."),
      Option("hosted", nil, "Run a group on hosts, with traps while it is silent."),
      Option("repairs", nil, "Run nodes that repair corrupt entries and snapshots from peers."),
      Option("profile", "NAME", "Which faults are injected. Default: chaos.\n\(profiles)"),
      Option("nodes", "N", "How many nodes, 1 to 9. Default: the seed decides."),
      steps,
    ] + selections

  /// The options of `replay` that do not apply to flight recordings.
  static let seedOptions =
    [
      Option("trace", "FILE", "Write the output to a file."),
      Option("actions", "FILE", "Write a trace for the TLA+ specification instead; no checkers."),
      .format,
    ] + scenario

  static let run = Help(
    summary: "Runs many seeds, and sums up what they covered.",
    options: [
      Option("seeds", "FIRST..LAST", "The seeds, inclusive. Default: 1..100."), jobs, .format,
    ] + scenario,
    text: """
      100 or more runs of the profile chaos, with at least 100,000 steps each, must also reach a
      minimum coverage. JSON output has one line for each run and one for the total.
      """,
    examples: ["raft-sim run --node --profile disks --nodes 3"])

  static let replay = Help(
    summary: "Prints every event of one seed, or the flight recordings of real nodes.",
    operands: ["SEED|FILE", "[FILE…]"],
    options: [
      Option("from", "STEP", "The first step to print."),
      Option("to", "STEP", "The last step to print."),
      Option("html", "FILE", "Write a web page with a diagram of the last 5000 steps instead."),
      Option(
        "detail", "changes|everything", "Which steps of recordings to show. Default: changes."),
    ] + seedOptions,
    text: """
      Recordings are shown side by side, and take only the first four options; see "Diagnosing
      problems" in the documentation. Each line of a replay begins with the step, the time and the
      node:
        <-  an input of the node            ->  an instruction from it
        ==  its state afterwards            !!  a fault begins or ends
        $$  a client request or response    sent, lost  a message leaves, or never arrives
      """,
    examples: ["raft-sim replay 42 --from 91000", "raft-sim replay n1.rec n2.rec --html run.html"])

  static let shrink = Help(
    summary: "Reduces a failing run to the fewest steps, nodes, faults and client calls.",
    operands: ["SEED"],
    options: scenario,
    examples: ["raft-sim shrink 42 --node"])

  static let soak = Help(
    summary: "Runs new seeds for a long time: all kinds of runs, in all profiles.",
    options: [
      Option("minutes", "N", "How long to run. Default: 60."),
      Option("first", "SEED", "The first seed. Default: a new one, from the clock."),
      steps, jobs,
    ],
    text: "Stops at the first violation; otherwise prints the seed to continue with.",
    examples: ["raft-sim soak --minutes 10 --jobs 4"])

  static let failover = Help(
    summary: "Measures failover after a crash and in partial partitions, with and without "
      + "pre-vote.",
    options: [
      Option("seeds", "FIRST..LAST", "The seeds, inclusive. Default: 1..20."),
      Option("nodes", "N", "How many nodes, 3 to 9. Default: 5."),
      Option("election-timeout", "MIN..MAX", "The election timeout in ms. Default: the library's."),
      Option("heartbeat", "MS", "The heartbeat interval. Default: the library's."),
      Option("promise", "MS", "How long followers elect no other leader. Default: the library's."),
      Option("network-delay", "MS", "The delay of a message. Default: 1."),
      .format,
    ],
    examples: ["raft-sim failover --election-timeout 1500..3000 --heartbeat 100"])

  static let transcript = Help(
    summary: "Runs scripted scenarios, and compares their output with the expected one.",
    operands: ["FILE", "[FILE…]"],
    options: [
      Option("engines", nil, "Run them on engines only."),
      Option("nodes", nil, "Run them on whole nodes only."),
      Option("record", nil, "Write the actual output into the files instead."),
    ],
    examples: ["raft-sim transcript election.txt --engines"])

  static let work = Help(
    summary: "Runs seeds as a worker process of --jobs; its output format is internal.",
    options: run.options,
    examples: ["raft-sim work --seeds 1..10"])
}
