package import Raft
package import RaftCommandLine
import RaftFiles
import RaftHTTPTransport
import RaftSockets

/// The subcommand that gives a stopped server the new addresses of its cluster's members.
package struct RelocateSubcommand: Sendable {
  /// The stores in a server's directory.
  package typealias Stores = (log: any LogStore, snapshots: any SnapshotStore)

  private let id: NodeID
  private let data: String
  private let members: [Member]

  package init(_ arguments: Arguments) throws(UsageError) {
    let id = try arguments.required("id")
    guard let id = UInt64(id) else { throw arguments.error("--id must be a number, not '\(id)'") }
    self.id = NodeID(id)
    self.data = try arguments.required("data")
    var members: [Member] = []
    for part in try arguments.required("members").split(whereSeparator: { $0 == "," || $0 == " " })
    {
      let member = try Self.member(part, arguments)
      guard !members.contains(where: { $0.id == member.id }) else {
        throw arguments.error("--members names server \(member.id) twice")
      }
      members.append(member)
    }
    guard !members.isEmpty else { throw arguments.error("--members names no server") }
    self.members = members
  }

  /// Reads `2=10.0.0.2:21002/10.0.0.2:22002`.
  private static func member(
    _ text: Substring, _ arguments: Arguments
  ) throws(UsageError) -> Member {
    let sides = text.split(separator: "=", omittingEmptySubsequences: false)
    let addresses = sides.last?.split(separator: "/", omittingEmptySubsequences: false) ?? []
    guard sides.count == 2, let id = UInt64(sides[0]), addresses.count == 2 else {
      throw arguments.error("--members must be N=API_ADDR/RAFT_ADDR,…, not '\(text)'")
    }
    var found: [String] = []
    for address in addresses {
      let address = try arguments.address(String(address), of: "--members")
      guard address.port != 0, !address.isUnspecified else {
        throw arguments.error("--members: no server can be reached at \(address)")
      }
      found.append(String(describing: address))
    }
    return Member(id: NodeID(id), address: found[1], metadata: [NodeInfo.apiKey: found[0]])
  }

  /// Compares the given addresses with the membership in the server's directory, and stores the new
  /// ones.
  ///
  /// - Parameter open: Opens the stores in the server's directory.
  package func relocate(
    opening open: (String, NodeID) async throws(StorageError) -> Stores
  ) async throws(Failure) -> Report {
    guard (try? SystemFileSystem().status(of: "\(self.data)/IDENTITY")) != nil else {
      throw Failure(.unusable, "there is no server's data in \(self.data): correct --data")
    }
    try checkOwner(of: self.data)
    let stores: Stores
    do throws(StorageError) {
      stores = try await open(self.data, self.id)
    } catch {
      let advice = error.kind == .locked ? "; stop the server first" : ""
      throw Failure(.unusable, "the data directory \(self.data) cannot be used: \(error)\(advice)")
    }
    let plan: Result<Relocation, RelocationError>
    do throws(RelocationError) {
      plan = .success(
        try await Relocation.plan(
          for: self.id, to: self.members, logStore: stores.log, snapshotStore: stores.snapshots))
    } catch {
      plan = .failure(error)
    }
    await stores.log.close()
    switch plan {
    case .failure(let error):
      throw Failure(.failed, "nothing was changed: \(error)")
    case .success(let relocation) where relocation.moves.isEmpty:
      // An earlier call may have given it wrong addresses.
      try RelocationFile(in: self.data).remove()
      return Report(output: "server \(self.id) knows these addresses already\n")
    case .success(let relocation):
      try RelocationFile(in: self.data).write(relocation)
      let lines = relocation.moves.map {
        "server \($0.to.id): \($0.from) is now \($0.to.address)\n"
      }
      return Report(
        output: lines.joined() + "Do the same for the other servers, then start them all.\n")
    }
  }
}

extension Help {
  /// The help of the subcommand.
  package static func relocate(of program: String) -> Help {
    Help(
      summary: "Gives a stopped server the new addresses of its cluster's servers.",
      options: [
        Option("id", "N", "The node ID. Required."),
        Option("data", "DIR", "The data directory; the server must not run. Required."),
        Option(
          "members", "N=API_ADDR/RAFT_ADDR,…",
          "The servers that moved, with their new addresses. Required."),
      ],
      text: """
        For a cluster whose servers all have new addresses, so that no leader can be elected. Run it
        on each server with the same --members, then start the servers at their new addresses. The
        leader puts these into the membership. No data is lost or changed. Servers with host names
        need no relocation: change the names' addresses. If only one server moved, give its new
        address to the leader while the cluster runs.
        """,
      examples: [
        "\(program) relocate --id 1 --data n1 \\",
        "    --members 1=10.1.0.1:21001/10.1.0.1:22001,2=10.1.0.2:21001/10.1.0.2:22001",
      ])
  }
}
