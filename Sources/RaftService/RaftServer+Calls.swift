import Raft
import RaftCluster

extension Calls {
  static let client = ServiceRequest.clientCall
  static let survey = ServiceCall<Survey, Survey.Response?>("survey")
  static let replica = ServiceCall<ReplicaReport.Request, ReplicaReport>("replica")
  /// The name of the backup call, whose response type depends on the ``MemberBackupCall``.
  static let backups = "backups"
  static let archive = ServiceCall<ArchiveCall, ArchiveCall.Response>("archive")
}

extension RaftServer {
  /// The handlers for a standalone server's service calls; a host replaces those about its groups.
  var calls: ServiceTable {
    var table = self.replica.calls
    table.handle(Calls.client) { await self.respond(toClient: $0.body, from: $0.application) }
    table.handle(Calls.survey) { survey, _ in await self.respond(to: survey) }
    table.handle(Calls.backups) {
      try await self.respond(to: $0.body.decoded(as: MemberBackupCall.self))
    }
    table.handle(Calls.archive) { call, _ in await self.respond(to: call) }
    self.registerOperatorCalls(in: &table)
    return table
  }
}
