import RaftCommandLine

extension Help {
  private static let changing =
    [Option("group", "NAME", "The group, if the server is a host.")] + connecting

  private static func listing(_ limit: String) -> [Option] {
    [
      Option("limit", "N", limit),
      Option("local", nil, "Take what this server has applied, which needs no majority."),
    ] + changing
  }

  private static let selecting: [Option] = [
    Option("queue", "NAME", "Only the effects of this queue; leave out the name of the group."),
    Option("name", "NAME", "Only the effects that the application has given this name."),
    allGroups,
  ]

  private static let allGroups = Option(
    "all-groups", nil, "All groups of a cluster of hosts, wherever their replicas are.")

  private static let changingEffects: [Option] =
    ([
      Option("all", nil, "All effects that are given up."),
      Option("given-up", nil, "Only effects that are given up, as always without an ID."),
    ] + selecting).map(\.insteadOfFirstOperand) + changing

  private static let withoutID: String = """
    With --all, --queue or --name, leave out the ID. The command then takes only effects that are
    given up, the oldest first, and prints their count; 0 is not a failure. The timeout is for each
    step. With --all-groups, it names the groups that fail, does the others, and exits with 1, or
    with 4 if an outcome is unknown. JSON has "count", and with --all-groups also "groups", each
    with "name", "count" and "error".
    """

  static let timers = Help(
    summary: "Lists the pending timers of an application, the next one first.",
    operands: ["ADDR"],
    options: [allGroups.commandLineOnly]
      + listing("How many are listed; at most 1000. Default: 100."),
    text: """
      Any member takes the request. NAME is the ID that the application has given a timer. Times are
      in UTC, and in JSON nanoseconds since 1970. Of a long command, the beginning is shown. A
      recurring timer has its next run and its interval. With --local and no group, a host lists the
      timers of all its replicas. --all-groups wakes every group, names those that fail, and then exits
      with 1; in JSON, "groups" has the "name", "count" and "error" of each.

      A timer that has failed is shown with its last error, and is retried until it succeeds or you
      cancel it. Only the leader knows the failures that have kept a timer out of the log.

      \(access)
      """,
    examples: [
      "raftctl timers 10.0.0.1:7000", "raftctl timers a:7000 --group acme --format json",
      "raftctl timers a:7000 --all-groups",
    ])

  static let cancelTimer = Help(
    summary: "Cancels a timer, so that it never fires.",
    operands: ["ID", "ADDR"], options: changing,
    text: """
      ID is the ID or the NAME that 'timers' shows. The application is not told. The exit status is 3
      if no such timer is pending.

      \(access)
      """,
    examples: ["raftctl timers cancel 'seat 12' 10.0.0.1:7000"])

  static let effects = Help(
    summary: "Lists the pending effects of an application, those that fail first.",
    operands: ["ADDR"],
    options: ([Option("given-up", nil, "Only the effects that are given up.")] + selecting)
      .map(\.commandLineOnly) + listing("How many are listed; at most 1000. Default: 100."),
    text: """
      Any member takes the request. With --local and no group, a host lists the effects of all its
      replicas, and wakes none. --all-groups wakes every group, names those that fail, and then exits
      with 1; in JSON, "groups" has the "name", "count" and "error" of each.

      The twenty longest queues come first. All counts are those of the selected effects. Times are
      in UTC, and in JSON nanoseconds since 1970. Of a long effect, the beginning is shown, and of a
      name 256 bytes and an ellipsis; --queue and --name compare all bytes. An effect that was given
      up stays listed until you retry or remove it, if it has no completion or has keepsGivenUp.

      \(access)
      """,
    examples: [
      "raftctl effects 10.0.0.1:7000", "raftctl effects a:7000 --group acme --format json",
      "raftctl effects a:7000 --given-up --queue mail --all-groups",
    ])

  static let retryEffect = Help(
    summary: "Retries an effect that has failed now, or those that are given up.",
    operands: ["ID", "ADDR"], options: changingEffects,
    text: """
      The command does not wait for the attempt; 'effects' shows how it has ended. The exit status is
      3 if no pending effect has the ID.

      \(withoutID)

      Each effect is retried once, even if it is given up again meanwhile. The command waits while
      the backlog or the effect's queue is three quarters full, so that new effects find room.

      \(access)
      """,
    examples: [
      "raftctl effects retry 1767225600000000000-42 10.0.0.1:7000",
      "raftctl effects retry --queue mail 10.0.0.1:7000",
      "raftctl effects retry --all --all-groups a:7000",
    ])

  static let removeEffect = Help(
    summary: "Removes an effect, or those that are given up, so that no attempt follows.",
    operands: ["ID", "ADDR"], options: changingEffects,
    text: """
      The completion of an effect is applied as after a failure, unless the effect was given up
      before. An attempt that has begun may go on. The exit status is 3 if no pending effect has the
      ID.

      \(withoutID)

      \(access)
      """,
    examples: [
      "raftctl effects remove acme/1767225600000000000-42 10.0.0.1:7000 --group acme",
      "raftctl effects remove --name 'receipt 17' 10.0.0.1:7000",
      "raftctl effects remove --queue mail --all-groups a:7000",
    ])

  private static let holding: [Option] =
    [Option("queue", "NAME", "Only this queue; leave out the name of the group."), allGroups]
    .map(\.commandLineOnly) + changing

  private static let aboutHolds: String = """
    The output says what is held afterwards. JSON has "held", with "all", "after_restore" and the
    first twenty "queues". With --all-groups, the command names the groups that fail, does the others,
    and exits with 1, or with 4 if an outcome is unknown; JSON then has "groups", each with "name",
    "error" and a "count" of 1 if anything is held.
    """

  static let pauseEffects = Help(
    summary: "Pauses effects until 'effects resume'.",
    operands: ["ADDR"], options: holding,
    text: """
      The pause is replicated, and 'status' shows it. Attempts that have begun go on to their end.
      Timers and completions go on, and so do writes until the backlog of effects is full. A group
      that is created later is not paused.

      \(aboutHolds)

      \(access)
      """,
    examples: [
      "raftctl effects pause 10.0.0.1:7000",
      "raftctl effects pause a:7000 --group acme --queue bank",
    ])

  static let resumeEffects = Help(
    summary: "Ends a pause of effects, or the hold of effects and timers after a restore.",
    operands: ["ADDR"], options: holding,
    text: """
      Without --queue, every hold ends. With it, the queue still waits if all effects are held.

      \(aboutHolds)

      \(access)
      """,
    examples: [
      "raftctl effects resume 10.0.0.1:7000", "raftctl effects resume a:7000 --all-groups",
    ])

  static let query = Help(
    summary: "Runs a SQL statement that only reads, on a state in SQLite.",
    operands: ["SQL", "ADDR"],
    options: [allGroups.commandLineOnly]
      + listing("How many rows are shown of each group; at most 100k. Default: 100."),
    text: """
      Any member takes the request, and the rows have every write that was acknowledged before. The
      statement has the limits of a client's query, and ends at the timeout. The output says if there
      are more rows than the limit, or than fit into 4 MiB. A table shows 300 characters of a value.
      JSON has all of it, and a blob as {"hex": DIGITS}.

      --all-groups wakes every group, and shows the rows in the order of the groups' names. The first
      column is "group", with underscores appended if the statement has that name too. The timeout is
      for each group, and each has an equal share of 32 MiB. Groups that fail, are removed meanwhile,
      or have other columns than most are named, and the exit status is then 1. In JSON, "groups" has
      the "name", "count", "truncated" and "error" of each, and "columns" and "rows" if those differ.

      \(access)
      """,
    examples: [
      "raftctl query 'SELECT name FROM sqlite_master' 10.0.0.1:7000",
      "raftctl query 'SELECT * FROM orders' a:7000 --group acme --format json",
      "raftctl query 'SELECT count(*) FROM orders' a:7000 --all-groups",
    ])

  static let migrate = Help(
    summary: "Corrects the rows that a migration has failed on, and runs it again.",
    operands: ["ADDR"],
    options: [
      Option("after", "SQL", "Statements that run before the migrations."),
      Option("timeout", "TIME", "How long to wait. Default: 4m."),
    ] + changing.filter { $0.name != "timeout" },
    text: """
      Name a server whose build has the failing migration; 'status' shows the cause, and 'query' the
      rows. The SQL takes effect only if the migrations then succeed, and is rejected if none is
      pending. Servers also retry by themselves, so rows that an older build has corrected need no
      command. After a timeout, the migration goes on; 'status' shows how it ends.

      If a step differs from the one that was applied, use 'migrate repair'.

      If a host migrates with prepareEachReplica instead, the SQL is accepted while that step fails,
      and takes effect by itself. The host repeats the step after its pause.

      \(access)
      """,
    examples: [
      "raftctl migrate --after 'DELETE FROM users WHERE id = 7' a:7000 --group acme",
      "raftctl migrate 10.0.0.1:7000",
    ])

  static let repairMigrations = Help(
    summary: "Shows how applied migrations differ from a build's, and accepts its text.",
    operands: ["ADDR"],
    options: [
      Option("after", "SQL", "Statements that give each such database the build's schema.")
        .commandLineOnly,
      Option("confirm", "CODE", "Accept the differences that were shown with this code.")
        .commandLineOnly,
      Option("group", "NAME", "Only this group. Default at a host: all groups of its cluster."),
      Option("timeout", "TIME", "How long to wait for each database. Default: 4m."),
    ] + connecting.filter { $0.name != "timeout" },
    text: """
      Name a server with the build that is to stay. Without --confirm, nothing is changed: the output
      has the lines that differ, the pending steps, and the command that accepts them.

      With --confirm, each database that differs records the build's text as applied, without running
      it. If that text gives another schema, pass the SQL that makes up for it with --after. The SQL
      and any pending migrations run in the same transaction, and if they fail, that database stays as
      it was. Builds with the replaced text no longer serve it. The SQL runs as a migration does, so
      it can rebuild a table.

      Groups that fail are named, and the others are done; the exit status is then 1, or 4 if an
      outcome is unknown. JSON has "confirm", and "databases", each with "group", "address",
      "differences", "pending", "repaired" and "error".

      \(access)
      """,
    examples: [
      "raftctl migrate repair 10.0.0.1:7000",
      "raftctl migrate repair a:7000 --group acme --after 'ALTER TABLE users ADD note TEXT'",
      "raftctl migrate repair 10.0.0.1:7000 --confirm 5d1c0a7e93b2f846",
    ])
}
