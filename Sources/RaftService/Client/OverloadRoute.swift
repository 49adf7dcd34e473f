import Raft

/// Chooses the servers of a client's requests while its cluster is overloaded.
///
/// Ordinarily a client stays with one server, so that its requests share batches, and it tries all
/// others when that one fails. Under overload, both habits waste capacity. Each server could run
/// linearizable queries, but only one gets them. And each rejection sends a request on, sooner or
/// later to a server that hangs, while the working ones run out of requests.
///
/// So a linearizable query now goes to the server that has the fewest of them, and a server that
/// has failed for another reason than the overload is *avoided* until it responds to a greeting.
///
/// Invariant: the overload is not over while a query is counted, so each one ends where it began.
struct OverloadRoute {
  /// How long the overload lasts after a rejection, at least.
  private static let aftermath = Duration.seconds(10)

  private var end: Instant
  /// How many linearizable queries wait for each server.
  private var queryCounts: [String: Int] = [:]
  /// The servers that have failed, and have not responded to a greeting since.
  var avoided: Set<String> = []

  /// Begins an overload with its first rejection.
  init(at now: Instant) { self.end = now + Self.aftermath }

  mutating func noteRejection(at now: Instant) { self.end = now + Self.aftermath }

  /// Whether the client can return to one server.
  ///
  /// Queries that all servers together just manage are no longer rejected, but still need them all.
  func isOver(at now: Instant) -> Bool { now >= self.end && self.queryCounts.isEmpty }

  /// Returns the server for an attempt, or `nil` if the request should wait for the next round.
  ///
  /// - Parameters:
  ///   - candidates: The servers that the request has not tried in this round, in the ordinary order.
  ///   - spreads: Whether the request is a linearizable query.
  ///   - hasMetBusyServer: Whether one of the others works, and is only overloaded.
  func server(among candidates: [String], spreads: Bool, hasMetBusyServer: Bool) -> String? {
    let working: [String] = candidates.filter { !self.avoided.contains($0) }
    guard let first = working.first else { return hasMetBusyServer ? nil : candidates.first }
    guard spreads else { return first }
    return working.min { self.queryCounts[$0, default: 0] < self.queryCounts[$1, default: 0] }
  }

  mutating func beginQuery(at address: String) { self.queryCounts[address, default: 0] += 1 }

  mutating func endQuery(at address: String) {
    let count: Int = self.queryCounts[address, default: 0] - 1
    assert(count >= 0, "the query has begun")
    self.queryCounts[address] = count > 0 ? count : nil
  }
}
