import RaftCommandLine
import RaftServing

/// The subcommands that concern one server alone.
extension Help {
  private static let options =
    [Option("timeout", "SECONDS", "The timeout of the request. Default: 15.")]
    + Option.clientSecurity

  static let trigger = Help(
    summary: "Triggers an action of one server.",
    operands: ["ACTION", "API_ADDR"],
    options: Self.options + [
      Option("through", "INDEX", "The last entry to remove; for purge.")
    ],
    text: """
      ACTION is one of:
        elect          start an election, if a majority would vote for this server
        elect-at-once  start an election without this check (no pre-vote)
        heartbeat      send a heartbeat to all other members, if this server leads
        snapshot       build a snapshot of all applied entries
        purge          remove entries from the log, as far as a snapshot contains them
      The command returns before it has taken effect: 'raft-kv status' shows that.
      """,
    examples: [
      "raft-kv trigger snapshot 127.0.0.1:21001",
      "raft-kv trigger purge 127.0.0.1:21001 --through 1200",
    ])

  static let `switch` = Help(
    summary: "Switches automatic actions of one server on or off.",
    operands: ["NAME", "STATE", "API_ADDR"],
    options: Self.options,
    text: """
      NAME is tick, heartbeat, elect or pre-vote, STATE is on or off. While tick is off, heartbeat
      and elect have no effect. Prints the state of all four switches. The change lasts until the
      server ends; options of 'raft-kv serve' set the initial state.
      """,
    examples: ["raft-kv switch elect off 127.0.0.1:21002"])

  static let metrics = Help(
    summary: "Prints the counters and measurements of one server, for a monitoring system.",
    operands: ["API_ADDR"],
    options: Self.options,
    text: """
      The output is that of GET /metrics/text, in the text format of Prometheus. The page 'Operating
      a cluster' of the documentation lists the values that deserve an alert, and their limits.
      """,
    examples: ["raft-kv metrics 127.0.0.1:21001"])
}
