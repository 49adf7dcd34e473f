package import Raft

/// The pairs of working servers that cannot reach each other, according to host heartbeats.
///
/// A link is *doubtful* as soon as one of its servers cannot reach the other while a third can.
/// That also happens briefly when a server dies or returns, so it is *broken* only if it lasts.
/// A broken link stays doubtful for a while after it heals, so that an unsteady one moves no leaderships
/// back and forth.
package struct LinkMonitor {
  private struct Outage {
    /// Since when the link is down; `nil` if it has healed.
    var since: Instant?
    /// When it was last seen broken.
    var brokenAt: Instant?
  }

  private let timeout: Duration
  private var outages: [Set<NodeID>: Outage] = [:]
  private var reporters: Set<NodeID> = []
  private var now = Instant(nanoseconds: 0)

  /// - Parameter timeout: How long a server may take to respond to a host heartbeat.
  package init(timeout: Duration) { self.timeout = timeout * 2 + .seconds(1) }

  /// Updates the links from the servers that this server reaches, and that the others report.
  package mutating func note(_ reports: [NodeID: [NodeID]], at now: Instant) {
    (self.reporters, self.now) = (Set(reports.keys), now)
    let working = Set(reports.values.joined())
    var down: Set<Set<NodeID>> = []
    for (id, present) in reports where working.contains(id) {
      for other in working.subtracting(present) where other != id { down.insert([id, other]) }
    }
    for link in down.union(self.outages.keys) {
      var outage = self.outages[link] ?? Outage()
      outage.since = down.contains(link) ? outage.since ?? now : nil
      if let since = outage.since, since + self.timeout <= now { outage.brokenAt = now }
      let isRecent = outage.brokenAt.map { now < $0 + self.timeout * 6 } ?? false
      self.outages[link] = outage.since != nil || isRecent ? outage : nil
    }
  }

  /// Whether the server says whom it reaches; one of an earlier release does not.
  package func isKnown(_ id: NodeID) -> Bool { self.reporters.contains(id) }

  /// How many of the links from a server to these are broken.
  package func brokenCount(from id: NodeID, to others: [NodeID]) -> Int {
    others.count { self.outages[[id, $0]]?.brokenAt == self.now }
  }

  /// How many of the links from a server to these are doubtful, or broken.
  package func doubtfulCount(from id: NodeID, to others: [NodeID]) -> Int {
    others.count { self.outages[[id, $0]] != nil }
  }
}
