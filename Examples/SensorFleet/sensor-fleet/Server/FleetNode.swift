import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import SensorFleetModel

/// One server: its Raft node, its shards, and its connections to the others.
final class FleetNode: Sendable {
  /// How long a request to the leader may take.
  static let leaderTimeout: Duration = .seconds(2)
  /// How often a server renews its ownership.
  static let renewalInterval: Duration = .milliseconds(300)

  /// This server as a member of the cluster.
  let member: Member
  let identity: FleetIdentity
  let zone: String
  /// The path of its directory.
  let data: String
  let server: RaftServer<FleetMachine>
  let node: RaftNode<FleetMachine>
  let host: FleetHost
  let http: HTTPClient
  /// The servers to which this one sends nothing for a while.
  let cuts: InjectedFaults
  /// When each server last made contact, while this one leads.
  let lastContact = Guarded<[ServerID: Duration]>([:])
  /// Which servers are of the first released version, each as of a start of its process.
  let versions = Guarded<[ServerID: (starts: UInt64, isFormer: Bool)]>([:])
  /// Whether the directory contains the name of its fleet.
  let isFleetNoted = Guarded(false)
  /// Whether this server has got the log since its start.
  let hasLog = Guarded(false)
  /// Kept when this server has compared its clock with those of the others.
  let hasComparedClocks = Promise<Bool>()
  /// Another fleet that has this server as a member.
  let claim = Promise<Claim>()
  /// The end of this server for a reason of the fleet's: an error, or that it has left.
  let end = Promise<Result<Void, Failure>>()

  init(
    member: Member, identity: FleetIdentity, zone: String, data: String,
    server: RaftServer<FleetMachine>,
    host: FleetHost, http: HTTPClient, cuts: InjectedFaults
  ) {
    self.cuts = cuts
    self.member = member
    self.identity = identity
    self.zone = zone
    self.data = data
    self.server = server
    self.node = server.node
    self.host = host
    self.http = http
  }

  /// This server's number.
  var id: ServerID { self.host.id }
  /// Its API address.
  var apiAddress: String { self.member.metadata[NodeInfo.apiKey] ?? "" }

  /// The API address of a server; `nil` if it is unknown or cut off.
  func address(of server: ServerID) -> SocketAddress? {
    guard !self.cuts.contains(server) else { return nil }
    return self.host.configuration.server(server).flatMap {
      try? SocketAddress(parsing: $0.address)
    }
  }

  /// The leader's API address; `nil` if this server leads, or no leader is known.
  private var leaderAddress: SocketAddress? {
    guard let leader = self.node.leader, !self.cuts.contains(ServerID(leader.id.rawValue)),
      let text = leader.member?.metadata[NodeInfo.apiKey]
    else { return nil }
    return try? SocketAddress(parsing: text)
  }

  // MARK: Asking the leader

  /// Lets the leader write a command to the log.
  ///
  /// - Throws: ``LeaderError``; the command may have taken effect.
  func propose(_ command: FleetCommand) async throws(LeaderError) -> FleetReceipt {
    if self.node.isLeader { return try await self.proposeHere(command) }
    var writer = JSONWriter()
    writer.write(command)
    let root = try await self.askLeader("/leader/propose", writer.finish())
    do throws(JSONError) {
      return FleetReceipt(
        index: try root["index"].uint64(), starts: try root.optional("starts")?.uint64(),
        rejection: try root.optional("refusal").map(FleetRejection.remote))
    } catch {
      throw LeaderError("the leader's response cannot be parsed: \(error)")
    }
  }

  /// Writes a command to the log, if this server leads.
  ///
  /// A server that has left is rejected, also one of an older version that tries to come back.
  func proposeHere(_ command: FleetCommand) async throws(LeaderError) -> FleetReceipt {
    if let id = command.startingServer, self.node.isLeader,
      self.node.member(NodeID(id.rawValue)) == nil
    {
      return self.receipt(.hasLeft(id))
    }
    do throws(WriteError) {
      return try await self.node.write(command)
    } catch {
      // The write that names a database goes on without that, so it must recognize this cause.
      if case .nameDatabase = command, case .unsupportedVersion = error {
        return self.receipt(.olderMember)
      }
      throw LeaderError("\(error)")
    }
  }

  /// The response to a command that is rejected before it gets into the log.
  func receipt(_ rejection: FleetRejection) -> FleetReceipt {
    FleetReceipt(index: self.host.index, starts: nil, rejection: rejection)
  }

  /// The address of this server's number while another process responds for it there.
  func otherAddress(of server: ServerID, than address: String?) -> String? {
    guard let known = self.host.configuration.server(server), known.isServing,
      known.address != address, let received = self.lastContact.withLock({ $0[server] }),
      SteadyClock.now - received < Self.lostAfter
    else { return nil }
    return known.address
  }

  /// The log index from which on the configuration is as new as this request.
  private func freshIndex() async throws(LeaderError) -> UInt64 {
    if self.node.isLeader { return try await self.freshIndexHere(for: self.id) }
    let root = try await self.askLeader("/leader/renew?server=\(self.id)", [])
    do throws(JSONError) {
      return try root["index"].uint64()
    } catch {
      throw LeaderError("the leader's response cannot be parsed: \(error)")
    }
  }

  /// The same, if this server leads; notes that the other server made contact.
  func freshIndexHere(for server: ServerID) async throws(LeaderError) -> UInt64 {
    if self.node.member(NodeID(server.rawValue)) != nil {
      self.lastContact.withLock { $0[server] = SteadyClock.now }
    }
    do throws(ReadError) {
      return try await self.node.readBarrier().index.rawValue
    } catch {
      throw LeaderError("\(error)")
    }
  }

  /// Renews this server's ownership once.
  func renewOwnership() async throws(LeaderError) {
    let askedAt = SteadyClock.now
    let index = try await self.freshIndex()
    do throws(WaitError) {
      try await self.node.wait(for: .applied(atLeast: LogIndex(index)), within: .seconds(1))
    } catch {
      throw LeaderError("this server lags behind the log: \(error)")
    }
    self.host.renewOwnership(askedAt: askedAt)
  }

  /// Sends a request to the leader, and returns its response.
  func askLeader(
    _ target: String, _ body: [UInt8], within limit: Duration = FleetNode.leaderTimeout
  ) async throws(LeaderError) -> JSONNode {
    guard let address = self.leaderAddress else { throw LeaderError("no leader is known here") }
    do {
      let response = try await self.http.send(
        HTTPRequest(.post, target, body: body, repetition: .harmful), to: address, within: limit)
      guard response.status == .ok else {
        throw LeaderError("\(address): \(response.status): \(response.text)")
      }
      return try JSONDocument(response.body).root
    } catch let error as LeaderError {
      throw error
    } catch {
      throw LeaderError("\(error)")
    }
  }
}

/// The leader rejected a request, or its outcome is unknown.
struct LeaderError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) {
    self.description = description
  }
}
