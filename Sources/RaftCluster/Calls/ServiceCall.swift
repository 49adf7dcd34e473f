package import Raft

/// The name of a service call, with the types of its two bodies.
package struct ServiceCall<Request: Codable & Sendable, Response: Codable & Sendable>: Sendable {
  package let name: String

  package init(_ name: String) { self.name = name }
}

/// The service calls between replicas; a plain name stands for a call that codes its bodies itself.
///
/// `RaftService` adds the calls of servers and operators. A new request needs a new name, since an older
/// release says that it lacks a call, but not that it lacks a case.
package enum Calls {
  static let write = "write"
  package static let writes = "writes"
  static let versions = "keys"
  static let extend = ServiceCall<LeaseExtension, Bool>("extend")
  static let repair = RepairRequest.call
  static let manage = ServiceCall<AdministrationCall, ClusterError?>("manage")
  static let manageMember = ServiceCall<AdministrationCall, ClusterError?>("manage-member")
  static let skip = ServiceCall<SkipQuery, SkipStanding>("skip")
  static let space = ServiceCall<NodeID, Int?>("space")
  static let hello = ServiceCall<DiscoveryMessage, DiscoveryMessage?>("hello")
  static let join = ServiceCall<Member, ClusterError?>("join")
  static let joinLearner = ServiceCall<Member, ClusterError?>("join-learner")
  static let reach = ServiceCall<ReachQuery, Bool?>("reach")
  package static let fitness = ServiceCall<NodeID, Fitness?>("fitness")
  static let pulse = ServiceCall<Int, HostHeartbeats.Heartbeat>("pulse")
  static let audit = ServiceCall<[UInt64], [UInt64]>("audit")
}

/// The handlers of the service calls at a server, or at all groups of a host.
package struct ServiceTable: Sendable {
  private var handlers: [String: ServiceRequest.Handler] = [:]

  package init() {}

  /// Sets the handler of a call that codes its bodies itself.
  package mutating func handle(_ name: String, _ handler: @escaping ServiceRequest.Handler) {
    self.handlers[name] = handler
  }

  /// Sets the handler of a call; it gets the decoded body, and the request for its sender and group.
  package mutating func handle<Request, Response>(
    _ call: ServiceCall<Request, Response>,
    _ handler: @escaping @Sendable (Request, ServiceRequest) async throws -> Response
  ) {
    self.handle(call.name) { [UInt8](message: try await handler($0.body.decoded(), $0)) }
  }

  /// Returns the body of the response, or `nil` if the call is unknown.
  package func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    try await self.handlers[request.name]?(request)
  }
}
