/// Whether a server can leave the fleet without stopping it.
package enum Departure {
  /// Why the server cannot leave now, and what helps; `nil` if it can.
  ///
  /// Another server must be in service, to take over the shards. And of the voters that stay, a
  /// majority must respond: otherwise the log would take no further command, not even one that
  /// removes a lost server.
  ///
  /// - Parameters:
  ///   - id: The server.
  ///   - fleet: The present configuration.
  ///   - voters: The servers with a vote in the log's cluster.
  package static func waitReason(
    to id: ServerID, in fleet: FleetConfiguration, voters: [ServerID]
  ) -> FleetRejection? {
    guard fleet.servers.contains(where: { $0.id != id && $0.state == .inService }) else {
      return .cannotLeave(
        "server \(id) cannot leave: no other server is in service, and its shards would have no "
          + "place; start another one first")
    }
    let rest = voters.filter { $0 != id }
    let silent = rest.filter { fleet.server($0)?.isServing != true }
    guard voters.contains(id), silent.count * 2 >= rest.count else { return nil }
    let names = silent.map(\.description).joined(separator: ", ")
    return .cannotLeave(
      "server \(id) cannot leave: of the \(rest.count) other servers with a vote, \(names) "
        + "\(silent.count == 1 ? "does" : "do") not respond, and the rest is not a majority; bring "
        + "\(silent.count == 1 ? "it" : "them") back or let \(silent.count == 1 ? "it" : "them") "
        + "leave first")
  }
}
