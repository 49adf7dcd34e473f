import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that continues a group of a host after its majority was lost.
struct RecoverSubcommand: Equatable, Sendable {
  private let group: String
  private var lost: [NodeID] = []
  /// `nil` to examine the group only.
  private let order: DirectoryRecovery.Confirmation?
  private let options: OperatorOptions
  /// The option `--tls` as it was given, for the command that is printed.
  private let credentials: String

  init(_ arguments: Arguments) throws(UsageError) {
    guard arguments.operands.count == 2 else { throw arguments.error("ADDR is missing") }
    if let name = ["id", "data", "with", "backup"].first(where: arguments.has) {
      throw arguments.error("--\(name) is for a directory, and GROUP ADDR for a running host")
    }
    self.group = arguments.operands[0]
    self.options = try OperatorOptions(arguments)
    self.credentials = arguments.value("tls").map { "--tls \($0.quotedForShell) " } ?? ""
    for word in arguments.value("lost")?.split(separator: ",") ?? [] {
      guard let id = UInt64(word) else {
        throw arguments.error("--lost: '\(word)' is not a node ID")
      }
      self.lost.append(NodeID(id))
    }
    self.order = try DirectoryRecovery.Confirmation(arguments)
    // An operator's request has at most 1 KiB.
    guard self.order?.reason.utf8.count ?? 0 <= 500 else {
      throw arguments.error("--reason exceeds 500 bytes")
    }
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      var request = GroupRecovery.Request(group: self.group, lost: self.lost)
      let found = try await client.recover(request)
      guard let order = self.order else { return self.report(found) }
      guard order.last == "\(found.lastLogID)" else {
        throw Failure(.failed, "\(UnsafeRecoveryError.notAcknowledged(last: found.lastLogID))")
      }
      (request.last, request.reason) = (found.lastLogID, order.reason)
      return self.report(try await client.recover(request))
    }
  }

  private func report(_ recovery: GroupRecovery) -> Report {
    guard self.options.format == .json else {
      guard self.order == nil else { return Report(output: "\(recovery)\nIt is recovered.\n") }
      let lost = self.lost.map { "\($0)" }.joined(separator: ",")
      return Report(
        output: """
          \(recovery)
          Nothing was changed. The command that recovers it:
            raftctl recover \(self.group.quotedForShell) \(recovery.survivor.address) \
          \(self.credentials)\(lost.isEmpty ? "" : "--lost \(lost) ")--unsafe --last \(recovery.lastLogID) \
          --reason 'who decided, and why'

          """)
    }
    let line = JSONWriter.line { writer in
      writer.member("group", recovery.group)
      writer.member("survivor", recovery.survivor.id)
      writer.member("address", recovery.survivor.address)
      writer.member("last", "\(recovery.lastLogID)")
      writer.member("unapplied_entries", UInt64(recovery.unappliedCount))
      writer.member("left_behind") { $0.array(recovery.leftBehind) { $0.write($1) } }
      writer.member("performed", self.order != nil)
    }
    return Report(output: line)
  }
}

extension Help {
  static let recover = Help(
    summary: "Recovers a cluster or a group after the permanent loss of its majority.",
    operands: ["[GROUP]", "[ADDR]"],
    options: DirectoryRecovery.options + [
      Option("lost", "IDS", "The group's servers that are gone for good, separated by commas.")
        .commandLineOnly
    ] + connecting,
    text: """
      With --id and --data, it recovers a cluster of servers, or the registry of hosts, from the directory
      of one that is stopped.

      \(DirectoryRecovery.text)

      With GROUP and ADDR, it recovers a group while its hosts run.
      Without --unsafe, any server names the replica with the latest log, and prints the command for
      its server. That replica continues with all its entries; writes that only the others had are
      lost, and their replicas are replaced. The request is rejected while the group has a majority,
      or one of its servers neither responds nor is declared lost.

      \(access)
      """,
    examples: [
      "raftctl recover --id 1 --data n1",
      "raftctl recover --id 1 --data n1 --unsafe --last T3-N1.42 --reason 'Ann: 2 and 3 burned'",
      "raftctl recover acme 10.0.0.1:7000",
      "raftctl recover acme 10.0.0.1:7000 --lost 4,5 --unsafe --last T3-N1.42 --reason 'Ann: fire'",
    ])
}
