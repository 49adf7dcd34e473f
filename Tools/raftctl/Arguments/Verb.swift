import RaftCommandLine

/// The verbs of the program.
enum Verb: String, CaseIterable, Sendable {
  case inspectLog = "log inspect"
  case verifyLog = "log verify"
  case dumpLog = "log dump"
  case inspectSnapshots = "snapshot inspect"
  case makeCertificates = "certificates make"

  /// The complete help of the verb.
  var help: String { self.guide.help(for: self.rawValue, of: Main.program) }

  /// The arguments that the verb accepts, and its help.
  var guide: Guide {
    switch self {
    case .inspectLog: .inspectLog
    case .verifyLog: .verifyLog
    case .dumpLog: .dumpLog
    case .inspectSnapshots: .inspectSnapshots
    case .makeCertificates: .makeCertificates
    }
  }
}

extension Guide {
  /// The help of the whole program.
  static var overview: String {
    let verbs = Guide.list(of: Verb.allCases.map { ($0.rawValue, $0.guide) })
    return """
      Reads the data folder of a stopped server, and changes nothing in it; makes certificates.

      Usage: raftctl VERB FOLDER [options]

      Verbs:
      \(verbs)
      'raftctl VERB --help' shows details and examples.

      Exit status:
        0    done; no damage was found
        1    data is damaged or cannot be read; the output names the file and the place
        2    the folder cannot be used: it holds no store, a server uses it, a newer version wrote it
        3    log dump: there is no such entry
        64   the command line is not valid

      """
  }

  private static let format = Option(
    "format", "table|json", "The form of the output. Default: table.")
  private static let use = """
    Stop the server first: its unfinished writes would look like damage. While raftctl reads, no
    server can start on the folder. raftctl writes nothing, not even the repairs that a start makes.
    """

  static let inspectLog = Guide(
    summary: "Shows the content of the log in a folder, file by file.",
    operands: ["FOLDER"], options: [format],
    text: """
      Reads the newest file, and only the descriptions of the others, so it is quick for a log of any
      length. 'log verify' reads everything.

      \(use)
      """,
    examples: ["raftctl log inspect /var/lib/fleet/raft", "raftctl log inspect n1 --format json"])

  static let verifyLog = Guide(
    summary: "Reads all files of a log and checks every record.",
    operands: ["FOLDER"], options: [format],
    text: """
      For each damage, the output names the file, the place in it, the last entry before it, and the
      lost entries. The exit status is 0 for a sound log and 1 for a damaged one. An unfinished write
      at the end is no damage: it was never reported as durable, and the next start cuts it off.

      \(use)
      """,
    examples: ["raftctl log verify /var/lib/fleet/raft"])

  static let dumpLog = Guide(
    summary: "Prints the entries of a log.",
    operands: ["FOLDER"],
    options: [
      Option("from", "INDEX", "The first entry. Default: the first one in the log."),
      Option("through", "INDEX", "The last entry. Default: the last one in the log."),
      Option(
        "limit", "N", "The greatest number of entries. Default: 1000 in a table, all in JSON."),
      Option(
        "bytes", "N",
        "How many bytes of each payload are shown. Default: 48 in a table, all in JSON."),
      format,
    ],
    text: """
      Codable commands and commands of sessions are shown with their names and values. Another
      payload is shown as text if it is text, otherwise in hexadecimal digits. In JSON, each entry is
      one object on one line, with the bytes in "text" or "hex" and the readable form in "command".

      \(use)
      """,
    examples: [
      "raftctl log dump n1 --from 100 --limit 20",
      "raftctl log dump n1 --from 100 --through 120 --format json",
    ])

  static let makeCertificates = Guide(
    summary: "Makes the certificates of a cluster, for --tls.",
    operands: ["FOLDER"],
    options: [
      Option("cluster", "NAME", "The cluster's name, which all certificates contain. Required."),
      Option("members", "N,N,…", "The numbers of the servers."),
      Option("clients", "NAME,NAME,…", "The names of clients."),
      Option(
        "hosts", "HOST,HOST,…",
        "Names and addresses of the servers for clients such as curl, which compare them. "
          + "Default: localhost,127.0.0.1,::1."),
      Option("days", "N", "How long the certificates are valid. Default: 365."),
    ],
    text: """
      FOLDER gets the authority, which is made once, and a folder for each certificate: member-1,
      client-admin. Copy these to their machines, without ca.key: whoever has that key can make
      certificates for every member. Called again, the verb replaces the certificates that are
      named; running servers take new ones without a new start.
      """,
    examples: ["raftctl certificates make tls --cluster orders --members 1,2,3 --clients admin"])

  static let inspectSnapshots = Guide(
    summary: "Shows the snapshots in a folder.",
    operands: ["FOLDER"],
    options: [
      Option("content", nil, "Read and check the content, too."),
      format,
    ],
    text: use,
    examples: ["raftctl snapshot inspect n1 --content"])
}
