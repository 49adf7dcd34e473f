/// How often a run met what it is there to meet; sums over several runs add up.
public struct Coverage: Hashable, Sendable {
  /// Entries that were committed.
  public internal(set) var commits = 0
  /// Leaders that were elected.
  public internal(set) var leaderChanges = 0
  /// Losses of power.
  public internal(set) var crashes = 0
  /// Losses of power that took entries which had not become durable.
  public internal(set) var crashesWithLostTail = 0
  /// Losses of power that tore a write apart.
  public internal(set) var tornTails = 0
  /// Disks that were lost.
  public internal(set) var wipes = 0
  /// Messages that reached another incarnation of their receiver than the intended one.
  public internal(set) var livesRefused = 0
  /// Members that came back to a vote after they had lost their disk.
  public internal(set) var rebuilds = 0
  /// Nodes that stopped because their store or machine failed.
  public internal(set) var failures = 0
  /// Logs that were cut to follow a leader.
  public internal(set) var truncations = 0
  /// Snapshots that were built.
  public internal(set) var snapshotsBuilt = 0
  /// Snapshots of a leader that a machine took over.
  public internal(set) var snapshotInstalls = 0
  /// Entries that a witness stored without their payloads.
  public internal(set) var positionsWithheld = 0
  /// Memberships that were committed.
  public internal(set) var membershipChanges = 0
  /// Joint memberships that another leader finished than the one that wrote them.
  public internal(set) var changesFinishedByAnother = 0
  /// Leaders that lost their leadership while clients waited for writes.
  public internal(set) var deposedWithPendingWrites = 0
  /// Messages that were sent; counted in runs of nodes.
  public internal(set) var messagesSent = 0
  /// Messages that never arrived.
  public internal(set) var messagesLost = 0
  /// Messages that came twice.
  public internal(set) var messagesDuplicated = 0
  /// Messages that arrived after one that was sent later on the same link.
  public internal(set) var messagesReordered = 0
  /// Messages that a link held back.
  public internal(set) var messagesHeld = 0
  /// Times at which a node was notified that a connection ended.
  public internal(set) var connectionsEnded = 0
  /// Times at which links were cut.
  public internal(set) var partitions = 0
  /// Disks that made nothing durable for a while.
  public internal(set) var diskStalls = 0
  /// Leaders that lost their leadership while their disk hung.
  public internal(set) var leadersStalled = 0
  /// Removed nodes that got an empty disk.
  public internal(set) var disksEmptied = 0
  /// Nodes that were paused for a while.
  public internal(set) var pauses = 0
  /// Clocks that changed their speed.
  public internal(set) var clockChanges = 0
  /// Elections that an operator asked for.
  public internal(set) var electionsRequested = 0
  /// Requests to take over that left a leader.
  public internal(set) var transfersRequested = 0
  /// Transfers of leadership that ended with the target's election.
  public internal(set) var transfersFinished = 0
  /// Transfers of leadership that were given up; the leader led on.
  public internal(set) var transfersGivenUp = 0
  /// Transfers of leadership in whose place another target was wanted.
  public internal(set) var transfersReplaced = 0
  /// Writes that were acknowledged.
  public internal(set) var writesAcknowledged = 0
  /// Writes that were rejected.
  public internal(set) var writesRefused = 0
  /// Writes whose outcome their client never knew.
  public internal(set) var writesUnknown = 0
  /// Reads that were served.
  public internal(set) var readsAnswered = 0
  /// Reads that were admitted by a lease.
  public internal(set) var readsByLease = 0
  /// Linearizable reads that were served by nodes that did not lead.
  public internal(set) var readsOfFollowers = 0
  /// Requests of sessions that came twice.
  public internal(set) var requestsDoubled = 0
  /// Locks and permits of semaphores that a client got.
  public internal(set) var permitsHeld = 0
  /// Locks and permits that ended before the client's work did.
  public internal(set) var leasesLost = 0
  /// Fencing tokens that a resource rejected, because it had seen a greater one.
  public internal(set) var tokensRefused = 0
  /// Transactions that a watch delivered.
  public internal(set) var changesWatched = 0
  /// Times at which a watch said that its reader was too far behind.
  public internal(set) var watchGaps = 0
  /// Clusters that servers bootstrapped by themselves.
  public internal(set) var bootstraps = 0
  /// Runs that ended with a stopped cluster, because a majority had lost its disks.
  public internal(set) var majoritiesLost = 0
  /// Disks that an operator replaced because all servers were ready.
  public internal(set) var replacementsWhenReady = 0
  /// Servers of another cluster that were started, on a copy of a member's disk or empty.
  public internal(set) var outsiders = 0
  /// Servers that were refilled by the leader that noticed their rollback.
  public internal(set) var refills = 0
  /// Voters that a leader removed as dead.
  public internal(set) var deadVotersRemoved = 0
  /// Partitions that lasted longer than a dead voter is kept.
  public internal(set) var longPartitions = 0
  /// Runs whose calls were too many for the linearizability checker to decide.
  public internal(set) var undecidedHistories = 0
  /// Changes that a leader computed.
  var changesComputed = 0
  /// Those that it computed while earlier ones were not applied yet.
  var changesOverlapped = 0
  /// Times at which it discarded changes that were not applied.
  var changesDiscarded = 0
  /// Restored snapshots that had some parts of a change.
  var restoresBetweenParts = 0
  /// Timers that fired.
  var timersFired = 0
  /// Timers that were cancelled or replaced.
  var timersWithdrawn = 0
  /// Side effects that reached their receiver.
  var sideEffectsPerformed = 0
  /// Times at which one reached it again.
  var sideEffectsRepeated = 0
  /// Events that a subscriber got.
  var eventsDelivered = 0
  /// Times at which a subscriber got the next event from another server.
  var subscribersResumed = 0
  /// Times at which a subscriber was told that its next event is no longer kept.
  var eventGaps = 0
  /// Copies of entries that became corrupt.
  var entriesCorrupted = 0
  /// Copies that were spared, because no other one was intact.
  var lastCopiesKept = 0
  /// Gaps that a starting node filled from a peer.
  var gapsFetchedAtStart = 0
  /// Gaps that a running node filled from a peer.
  var gapsFetched = 0
  /// Gaps that a starting node replaced with a snapshot.
  var gapsPurgedAtStart = 0
  /// Gaps that a running node replaced with a snapshot.
  var gapsPurged = 0
  /// Gaps that conflicted with a committed entry.
  var gapsSuperseded = 0
  /// Gaps that enough voters lacked.
  var gapsUncommitted = 0
  /// Snapshots that a starting node took from a peer.
  var snapshotsFetched = 0
  /// Corrupt snapshots that a running node built again.
  var snapshotsRebuilt = 0
  /// Losses of power while a node waited for a repair.
  var crashesInRepairs = 0
  /// Nodes that stopped for corruption, and were repaired at a later start.
  var repairsGivenUp = 0
  /// Clusters that waited for an entry without an intact copy, and named it.
  var stopsWithoutCopy = 0
  /// How often each kind of fault came.
  var faults: [String: Int] = [:]
  /// Nanoseconds of the simulated world.
  public internal(set) var simulatedTime: Int64 = 0

  /// Nothing met yet.
  public init() {}

  /// Adds what another run met.
  public mutating func add(_ other: Coverage) {
    for row in Self.rows { self[keyPath: row.path] += other[keyPath: row.path] }
    self.faults.merge(other.faults) { $0 + $1 }
    self.simulatedTime += other.simulatedTime
  }
}
