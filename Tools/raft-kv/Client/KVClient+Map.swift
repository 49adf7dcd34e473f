import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// Requests about many keys.
extension KVClient {
  /// Calls `body` with all keys that begin with the prefix, in order.
  ///
  /// Keys may change while many are read; returns the revision from which a watch shows the changes.
  @discardableResult
  func list(
    under prefix: Key, _ body: (ValueMap.Entry) -> Void
  ) async throws(ClientError) -> UInt64 {
    var revision: UInt64?
    var last: Key?
    while true {
      let response: Reply<KVMachine.Listing> = try await self.ask(
        "/list", ListRequest(under: prefix, after: last).jsonBytes(), isRepeatable: true
      ) { (error: ReadError) in
        if case .notLeader(let hint) = error { .askLeader(hint) } else { .retry("\(error)") }
      }
      let listing = response.value
      for entry in listing.entries { body(entry) }
      let first = revision ?? listing.revision
      guard !listing.isComplete, let end = listing.entries.last?.key else { return first }
      (revision, last) = (first, end)
    }
  }

  /// Calls `body` with the changes after a revision, or from now on, until the task is cancelled.
  ///
  /// - Throws: ``ClientError/rejected(_:)`` if the servers have forgotten some of them, or none of
  ///   the servers is current within the time limit.
  func watch(
    under prefix: Key, since revision: UInt64?, _ body: (ChangeHistory.Change) -> Void
  ) async throws(ClientError) {
    var request = WatchRequest(under: prefix, since: revision)
    request.wait = Self.watchWait
    while true {
      let page = try await self.changes(request)
      for change in page.changes { body(change) }
      request.revision = page.revision
    }
  }

  /// How long a server may hold a watch; short, since a server that hangs is noticed only afterwards.
  private static let watchWait: Duration = .seconds(3)

  private func changes(_ request: WatchRequest) async throws(ClientError) -> ChangeHistory.Page {
    let since = request.revision.map { " after \($0)" } ?? ""
    let lost = "changes\(since) are forgotten, or the cluster was restored: list the keys"
    // Each server has its own history, which is short after a restart: all are asked once.
    var forgetful: Set<SocketAddress> = []
    do throws(ClientError) {
      let response: Reply<ChangeHistory.Page> = try await self.ask(
        "/watch", request.jsonBytes(), isRepeatable: true, wait: request.wait
      ) { (error: WatchError) in
        switch error {
        case .tooFarBehind:
          forgetful.insert(self.route.current).inserted ? .retry(lost) : .reject(lost)
        case .unavailable(let reason): .retry(reason)
        }
      }
      return response.value
    } catch {
      if Task.isCancelled { throw .cancelled }
      switch error {
      case .outOfTime(let last), .outcomeUnknown(let last):
        throw .rejected(
          forgetful.isEmpty ? "no server sends the changes\(since); last response: \(last)" : lost)
      case .rejected, .cancelled: throw error
      }
    }
  }
}
