import RaftEngine
import SensorFleetModel

/// A mistake that the simulated servers can be made to make, to see that it is noticed.
enum Flaw: String, CaseIterable {
  case acknowledgesWhatItAloneHas
  case followsAnyEpoch
  case takesOverAtOnce
  case ownsFromTheResponseOn
  case asksBeforeItAdmits
  case cutsOffWhatIsNotSent
  case leadsOnAfterARestart
  case forgetsThatNothingIsOnDisk
  case shrinksBeforeTheLogSaysSo
  case readsWithoutOwning
  case promotesAnybody
  case mergesWhatIsNotAcknowledged
  case acknowledgesWhatOthersWrote
  case dropsWhatItHasInPart
  case followsBeforeItsStart
}

/// What must never happen, and did.
struct Breach: Error, CustomStringConvertible {
  let description: String
}

/// A simulated fleet: servers apply the log late, the network loses and duplicates messages,
/// disks lose unsynced writes, clocks drift, and processes pause.
struct World {
  static let ownership: Duration = .milliseconds(100)
  static let messagesMax = 30
  /// So few that disks and the network, not the clients, decide what waits for what.
  static let waitersMax = 16

  struct Waiter {
    let value: Int
    let sequence: UInt64
  }

  struct Message {
    let from: ServerID
    /// The process that sent it: no other one gets the response.
    let run: Int
    let to: ServerID
    let shard: ShardID
    let epoch: Epoch
    let previous: LogPoint
    /// How far the sender knows its records to be acknowledged.
    let acknowledged: UInt64
    let records: [Record]
  }

  struct Reply {
    let to: ServerID
    let from: ServerID
    let run: Int
    let shard: ShardID
    let epoch: Epoch
    /// Through which record the sender agrees; `nil` for a mismatch or a rejection.
    let confirmed: UInt64?
    let agreesThrough: UInt64
  }

  struct Replica {
    var log = Log()
    /// What the next process finds if this one ends now.
    var disk = Log()
    var known = Epoch.zero
    var tenure: PrimaryEpochState?
    var waiters: [Waiter] = []
    var next: [ServerID: UInt64] = [:]
  }

  struct Process {
    let id: ServerID
    /// How many processes there were before this one.
    var run = 0
    /// Whether it has applied the log through its own start.
    var hasOwnStart = true
    var isUp = true
    var isPaused = false
    /// Whether it is cut off from the log, but reaches the other servers.
    var isDeaf = false
    var applied = 0
    var replicas: [ShardID: Replica] = [:]
    var ownership = Ownership(length: World.ownership)
    /// Positions that the leader named, and when they were asked for.
    var renewals: [(index: Int, askedAt: Duration)] = []
    var drift = 1.0

    var isRunning: Bool { self.isUp && !self.isPaused }
  }

  let flaw: Flaw?
  /// How many of 1000 steps bring more faults than usual; worlds differ.
  let roughness: Int
  var random: SeededGenerator
  var time: Duration = .seconds(1)
  /// The committed configurations, one for each index of the log.
  var log: [FleetConfiguration]
  var processes: [ServerID: Process] = [:]
  var messages: [Message] = []
  var responses: [Reply] = []
  var nextValue = 1
  var acknowledged: [ShardID: [Int]] = [:]
  var owners: [ShardID: [Epoch: ServerID]] = [:]
  var acknowledgedCount = 0
  var readCount = 0
  var mergedCount = 0

  init(seed: UInt64, flaw: Flaw? = nil) throws {
    self.flaw = flaw
    self.random = SeededGenerator(mixing: seed)
    self.roughness = [0, 4, 12, 30][self.random.roll(4)]
    let fleet = try ConfigurationTests.fleet(
      of: 4, shards: 2, replicas: 1 + Int(seed % 3))
    self.log = [fleet]
    for server in fleet.servers {
      var process = Process(id: server.id)
      process.drift = Double(995 + self.random.roll(11)) / 1000
      self.processes[server.id] = process
      for shard in fleet.shards { self.assign(shard.shard, on: server.id, fleet) }
    }
  }

  var fleet: FleetConfiguration { self.log[self.log.count - 1] }
  var ids: [ServerID] { self.processes.keys.sorted() }

  func now(_ id: ServerID) -> Duration { self.time * self.processes[id]!.drift }

  /// Somebody proposes, and it is committed or rejected at once; servers apply it later.
  mutating func propose(_ command: FleetCommand) {
    var next = self.fleet
    guard (try? next.apply(command, at: UInt64(self.log.count))) != nil else { return }
    self.log.append(next)
  }

  // MARK: Following the log

  /// A server applies the next entry of the log.
  mutating func follow(_ id: ServerID) {
    guard let process = self.processes[id], !process.isDeaf,
      process.applied + 1 < self.log.count
    else { return }
    let fleet = self.log[process.applied + 1]
    self.processes[id]!.applied += 1
    // Who starts goes on right before that entry.
    self.processes[id]!.hasOwnStart = true
    for shard in fleet.shards { self.assign(shard.shard, on: id, fleet) }
    self.renew(id)
  }

  /// A response of the leader comes in; it counts once the server has applied what it names.
  mutating func renew(_ id: ServerID) {
    let applied = self.processes[id]!.applied
    guard let index = self.processes[id]!.renewals.firstIndex(where: { $0.index <= applied })
    else { return }
    let renewal = self.processes[id]!.renewals.remove(at: index)
    self.processes[id]!.ownership.renew(
      askedAt: self.flaw == .ownsFromTheResponseOn ? self.now(id) : renewal.askedAt)
  }

  private mutating func assign(_ shard: ShardID, on id: ServerID, _ fleet: FleetConfiguration) {
    guard var assignment = fleet.shard(shard) else { return }
    if self.flaw == .promotesAnybody, let filling = assignment.filling.first {
      // As if the log had made a replica that lacks something the primary.
      if assignment.inSync.count == 1, assignment.epoch.rawValue % 5 == 0 {
        assignment.primary = filling.server
        assignment.inSync = [filling.server]
        assignment.filling = []
        assignment.tenure = assignment.epoch
      }
    }
    var replica = self.processes[id]!.replicas[shard] ?? Replica()
    let known = max(replica.known, replica.log.shape.last.epoch)
    if assignment.mayForget(id, known: known, replicas: fleet.parameters.replicas) {
      replica.log = Log()
    }
    replica.known = max(replica.known, assignment.epoch)
    if assignment.primary != id {
      replica.tenure = nil
      replica.waiters = []
    } else if let tenure = replica.tenure,
      tenure.tenure == assignment.tenure || self.flaw == .leadsOnAfterARestart
    {
      if tenure.tenure == assignment.tenure { replica.tenure?.assign(assignment) }
    } else {
      let sequence = replica.log.end + 1
      let wait = Ownership.waiting(for: Self.ownership)
      replica.tenure = PrimaryEpochState(
        of: id, assignment, beginning: sequence,
        opensAt: self.flaw == .takesOverAtOnce ? .zero : self.now(id) + wait)
      replica.waiters = []
      replica.next = [:]
      replica.log.append([], assignment.epoch)
    }
    self.processes[id]!.replicas[shard] = replica
  }
}
