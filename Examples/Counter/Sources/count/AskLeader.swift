import Raft

/// Sends the request to the leader, starting at any server, until one responds or time runs out.
///
/// After an unknown outcome it does not ask again: the command may have taken effect.
func askLeader<Reply>(
  of servers: [NodeID], within limit: Duration,
  _ ask: (NodeID) async throws(WriteError) -> Reply
) async throws(WriteError) -> Reply {
  let deadline = ContinuousClock.now + limit
  var index = 0
  var target = servers[index]
  while true {
    do {
      return try await ask(target)
    } catch {
      switch error {
      case .outcomeUnknown, .tooLarge: throw error
      case .notLeader(let hint?) where hint.id != target: target = hint.id
      case .transferring(to: let hint): target = hint.id
      case .noQuorum, .overloaded: break  // the same server, a little later
      default:
        index = (index + 1) % servers.count
        target = servers[index]
      }
      guard ContinuousClock.now < deadline, !Task.isCancelled else { throw error }
    }
    try? await Task.sleep(for: .milliseconds(50))
  }
}
