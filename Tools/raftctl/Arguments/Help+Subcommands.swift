import RaftCommandLine

extension Help {
  static let program = Help(
    summary: "Operates running servers, inspects the data of stopped ones, and makes certificates.",
    operands: ["ARGUMENTS"],
    text: """
      Exit status:
        0    success; no corruption was found
        1    the request failed, or data is corrupt or cannot be read; the output has the cause
        2    an address, directory or file cannot be used, or was written by a newer version
        3    log dump: there is no such entry; a command with an ID: there is no such member,
             timer or effect; with --group: there is no such group; state: there is no snapshot
        4    a command that changes something: the request may or may not have taken effect
        64   the command line is not valid
      """,
    examples: ["raftctl status 10.0.0.1:7000", "raftctl log verify n1"])

  static let tableFormat = Option("format", "table|json", "The output format. Default: table.")
  private static let group = Option(
    "group", "NAME",
    "The group, if DIR is the 'groups' of a host; it is read from a temporary copy.")
  private static let use = """
    Stop the server first: its unfinished writes would look like corruption. While raftctl reads, no
    server can start on the directory. raftctl writes nothing, not even the repairs that a start
    makes.
    """

  static let inspectLog = Help(
    summary: "Shows the content of the log in a directory, file by file.",
    operands: ["DIR"], options: [tableFormat],
    text: """
      Reads the newest file, and only the descriptions of the others, so it is quick for a log of
      any length. 'log verify' reads everything. Of the directory 'groups' of a host, both read
      everything, and list the replicas and the corruption.

      \(use)
      """,
    examples: ["raftctl log inspect /var/lib/fleet/raft", "raftctl log inspect n1 --format json"])

  static let verifyLog = Help(
    summary: "Reads all files of a log and checks every record.",
    operands: ["DIR"], options: [tableFormat],
    text: """
      For each corruption, the output names the file, the offset, the last entry before it, and the
      lost entries. The exit status is 0 for an intact log and 1 for a corrupt one. An unfinished
      write at the end is not corruption: it was never reported as durable, and the next start
      truncates it.

      \(use)
      """,
    examples: ["raftctl log verify /var/lib/fleet/raft"])

  static let dumpLog = Help(
    summary: "Prints the entries of a log.",
    operands: ["DIR"],
    options: [
      Option("from", "INDEX", "The first entry. Default: the first one in the log."),
      Option("through", "INDEX", "The last entry. Default: the last one in the log."),
      Option(
        "limit", "N", "The maximum number of entries. Default: 1000 in a table, all in JSON."),
      Option(
        "bytes", "N",
        "How many bytes of each payload are shown. Default: 48 in a table, all in JSON."),
      group, tableFormat,
    ],
    text: """
      Codable commands and commands of sessions are shown with their names and values. Another
      payload is shown as text if it is text, otherwise in hexadecimal digits. In JSON, each entry
      is one object on one line, with the bytes in "text" or "hex" and the readable form in
      "command".

      \(use)
      """,
    examples: [
      "raftctl log dump n1 --from 100 --limit 20",
      "raftctl log dump n1 --from 100 --through 120 --format json",
    ])

  static let makeCertificates = Help(
    summary: "Makes the certificates of a cluster, for --tls.",
    operands: ["DIR"],
    options: [
      Option("cluster", "NAME", "The cluster's name, which all certificates contain. Required."),
      Option("members", "N,N,…", "The node IDs of the servers."),
      Option(
        "shared", "HOST,HOST,…",
        "Make one certificate for all servers, in DIR/members, for these hosts such as "
          + "*.raft.example. The servers then need RAFT_TLS_MEMBERS, or the names 'dns'."),
      Option("clients", "NAME,NAME,…", "The names of operators, and of clients of raft-kv."),
      Option(
        "applications", "NAME,NAME,…",
        "The names of programs that use RaftClient, and get no other rights."),
      Option(
        "hosts", "HOST,HOST,…",
        "Names and addresses of the servers for clients such as curl, which compare them. "
          + "Default: localhost,127.0.0.1,::1."),
      Option("days", "N", "How long the certificates are valid. Default: 365."),
    ],
    text: """
      DIR gets the authority, which is made once, and a directory for each certificate: member-1,
      client-admin, application-worker. Copy these to their machines, without ca.key: whoever has
      that key can make certificates for every member. Called again, the subcommand replaces the
      certificates that are named; running servers take new ones without a restart.
      """,
    examples: ["raftctl certificates make tls --cluster orders --members 1,2,3 --clients admin"])

  static let completion = Help(
    summary: "Prints the script that completes subcommands and options in a shell.",
    operands: ["SHELL"],
    text: """
      SHELL is bash or zsh. Add this line to ~/.bashrc, or with zsh to ~/.zshrc after compinit:
        eval "$(raftctl completion bash)"
      """,
    examples: ["raftctl completion zsh"])

  static let inspectSnapshots = Help(
    summary: "Shows the snapshots in a directory.",
    operands: ["DIR"],
    options: [
      Option("content", nil, "Read and check the content, too."),
      group, tableFormat,
    ],
    text: use,
    examples: ["raftctl snapshot inspect n1 --content"])
}
