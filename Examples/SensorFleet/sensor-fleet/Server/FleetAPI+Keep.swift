import Raft
import RaftHTTP
import RaftJSON
import SensorFleetModel

/// Sets how long the fleet keeps readings.
extension FleetAPI {
  /// Writes the time to the log, which rejects it unless all members know that command.
  func keep(_ request: HTTPRequest) async -> HTTPResponse {
    let days: Int?
    do throws(JSONError) {
      days = try FleetCommand.days(in: Self.root(of: request))
    } catch {
      return .text("\(error)\n", .badRequest)
    }
    let node = self.fleet.node
    if let leader = node.leader?.id, await self.fleet.isFormer(ServerID(leader.rawValue)) == true {
      return .text(
        "server \(leader) is of an older version: upgrade it first\n", .serviceUnavailable)
    }
    // Not as a proposal: an older leader checks the members' versions only on this route.
    return await self.forwardToLeader(request, "/keep") { _ in
      for id in node.voterIDs + node.learnerIDs {
        if let member = node.member(id) { await self.fleet.status(of: member) }
      }
      do throws(LeaderError) {
        return Self.response(to: try await self.fleet.proposeHere(.keep(days: days)))
      } catch {
        return .text("\(error)\n", .serviceUnavailable)
      }
    }
  }
}
