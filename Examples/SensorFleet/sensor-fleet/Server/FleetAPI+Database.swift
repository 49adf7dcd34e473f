import Raft
import RaftConcurrency
import RaftHTTP
import SensorFleetModel

/// Keeps InfluxDB's clients to one database.
///
/// A fleet has one set of devices, so the points of two databases would overwrite each other. The
/// first write that names a database puts the name into the log, and so all servers accept the same.
extension FleetAPI {
  /// For how long a write waits for a leader that can record the name.
  private static let namingTimeout: Duration = .seconds(10)
  private static let namingPause: Duration = .milliseconds(100)

  /// The response that rejects a write to this database; `nil` if its readings may be stored.
  func rejection(ofDatabase name: String) async -> HTTPResponse? {
    do throws(FieldError) {
      try Reading.check(name: name, of: "database")
    } catch {
      return .text("\(error)\n", .badRequest)
    }
    let deadline: Duration = SteadyClock.now + Self.namingTimeout
    while true {
      do throws(LeaderError) {
        guard let rejection = try await self.claim(database: name) else { return nil }
        // Clients know these first words from InfluxDB.
        return .text("database not found: \"\(name)\"; \(rejection)\n", .notFound)
      } catch {
        guard SteadyClock.now < deadline, !Task.isCancelled else {
          return .text("the name of the database is not recorded: \(error)\n", .serviceUnavailable)
        }
      }
      try? await ContinuousClock().sleep(for: Self.namingPause)
    }
  }

  /// Gives the fleet's database this name if it has none; returns the rejection if it has another.
  ///
  /// While a member is of a release that accepts every name, no name can be recorded, and all pass.
  private func claim(database name: String) async throws(LeaderError) -> FleetRejection? {
    if let own = self.fleet.host.configuration.database {
      return own == name ? nil : .otherDatabase(own)
    }
    let command: FleetCommand = .nameDatabase(name)
    if !self.fleet.node.isLeader, let leader = self.fleet.node.leader?.member,
      let status = await self.fleet.status(of: leader),
      status.machineVersion < FleetMachine.version(of: command)
    {
      return nil
    }
    let rejection: FleetRejection? = try await self.fleet.propose(command).rejection
    return rejection?.code == FleetRejection.olderMember.code ? nil : rejection
  }
}
