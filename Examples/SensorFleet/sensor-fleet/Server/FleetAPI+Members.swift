import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import SensorFleetModel

/// Requests by which servers join, move and leave.
extension FleetAPI {
  // MARK: Joining

  /// Makes a server a voter, or gives a member that has moved its new addresses.
  func joinHere(_ request: HTTPRequest) async -> HTTPResponse {
    do {
      let root = try Self.root(of: request)
      let member = Member(
        id: NodeID(try root["id"].uint64()), address: try root["raft_addr"].string(),
        metadata: [NodeInfo.apiKey: try root["api_addr"].string()])
      let id = ServerID(member.id.rawValue)
      if let address = self.fleet.otherAddress(of: id, than: member.metadata[NodeInfo.apiKey]) {
        return .text(
          "server \(id) is in service at \(address): stop it first, or give the new one another "
            + "node ID\n", .serviceUnavailable)
      }
      if try root.optional("is_member")?.bool() == true {
        guard self.fleet.node.member(member.id) != nil else {
          return Self.response(to: self.fleet.receipt(.hasLeft(id)))
        }
        try await self.fleet.readdress(member)
      } else {
        // A new member gets the whole log before it gets a vote.
        let needed = self.fleet.node.metrics.machineVersion
        guard await self.fleet.status(of: member)?.machineVersion ?? 1 >= needed else {
          throw LeaderError(
            "server \(id) does not respond, or lacks machine version \(needed): upgrade it first")
        }
        _ = try await self.server.admit(member) { () async throws(MembershipChangeError) in
          try await self.fleet.node.addVoter(member, within: Self.joinTimeout)
        }
      }
      return Self.response { $0.object { $0.member("joined", member.id.rawValue) } }
    } catch let error as JSONError {
      return .text("\(error)\n", .badRequest)
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  /// Handles the claim of a fleet that has this server as a member.
  func claim(_ request: HTTPRequest) -> HTTPResponse {
    do throws(JSONError) {
      let root = try Self.root(of: request)
      // Another server may have the address of a lost one.
      guard try ServerID(json: root["server"]) == self.fleet.id else {
        return .text("this is server \(self.fleet.id)\n", .conflict)
      }
      self.fleet.receive(
        FleetNode.Claim(fleet: try root["fleet"].string(), leader: try root["leader"].string()))
      return .text("noted\n")
    } catch {
      return .text("\(error)\n", .badRequest)
    }
  }

  // MARK: Leaving

  /// Has a server leave: others take over its shards, and then it is removed.
  func leave(_ request: HTTPRequest) async -> HTTPResponse {
    guard let id = request.queryValue("server").flatMap({ UInt64($0) }) else {
      return .text("server: the node ID of the server to remove is missing\n", .badRequest)
    }
    let server = ServerID(id)
    let isMember = self.fleet.node.member(NodeID(id)) != nil
    let isServing = self.fleet.host.configuration.server(server)?.isServing ?? false
    if isMember, let waitReason = self.fleet.waitReason(toLeaving: server) {
      return Self.response(to: self.fleet.receipt(waitReason))
    }
    do {
      let receipt = try await self.fleet.propose(.leave(server))
      // A lost server is gone at once, or it went earlier and only kept its vote.
      let wasGone = receipt.rejection?.code == FleetRejection.unknownServer(server).code
      guard isMember, wasGone || (receipt.rejection == nil && !isServing) else {
        return Self.response(to: receipt)
      }
      return await self.forwardToLeader(
        HTTPRequest(.post, "/part?server=\(id)"), "/leader/part", self.partHere)
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  /// Gives up the shards that are lost with a server, if this server leads.
  func abandonHere(_ request: HTTPRequest) async -> HTTPResponse {
    guard let id = request.queryValue("server").flatMap({ UInt64($0) }) else {
      return .text("server: the node ID of the lost server is missing\n", .badRequest)
    }
    let (node, command) = (self.fleet.node, FleetCommand.abandon(ServerID(id)))
    do {
      // A command that is rejected must not raise the version.
      var trial = self.fleet.host.configuration
      try trial.apply(command, at: 0)
      do throws(WriteError) {
        return Self.response(to: try await node.write(command))
      } catch {
        // A server that was lost before the upgrade would prevent the command for ever.
        guard case .unsupportedVersion(let shortfall) = error else { throw error }
        let lost = shortfall.members.filter {
          self.fleet.host.configuration.server(ServerID($0.rawValue))?.state == .failed
        }
        guard lost == shortfall.members, lost.contains(NodeID(id)) else { throw error }
      }
      try await self.server.release(NodeID(id), within: Self.joinTimeout)
      return Self.response(to: try await node.write(command))
    } catch let rejection as FleetRejection {
      return Self.response(to: self.fleet.receipt(rejection))
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  /// Removes a server without shards from the log's cluster.
  func partHere(_ request: HTTPRequest) async -> HTTPResponse {
    guard let id = request.queryValue("server").flatMap({ UInt64($0) }) else {
      return .text("server: a node ID is missing\n", .badRequest)
    }
    guard self.fleet.host.configuration.server(ServerID(id)) == nil else {
      return .text("server \(id) still belongs to the fleet\n", .conflict)
    }
    do {
      try await self.server.release(NodeID(id), within: Self.joinTimeout)
      return Self.response { $0.object { $0.member("left", id) } }
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }
}
