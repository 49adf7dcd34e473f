import Raft
import RaftCollections
import RaftSessions

/// The holders and waiters of all locks, with their leases.
struct LockTable: Sendable, Codable {
  struct Claim: Sendable, Codable {
    let number: UInt64
    let owner: String
    /// How long the claim lasts after a grant, in nanoseconds.
    var lease: UInt64
    /// The log time from which on the claim is void.
    var end: UInt64
    /// The fencing token; `nil` while the claim waits.
    var token: UInt64?

    var expiry: End { .init(time: self.end, number: self.number) }
  }

  struct Lock: Sendable, Codable {
    let name: String
    let permits: Int
    /// In the order in which they came.
    var claims: [Claim] = []

    func bytes(of claim: Claim) -> Int { self.name.utf8.count + claim.owner.utf8.count }

    /// The response for the owner of the claim at this index.
    func response(at index: Int) -> Coordination.Response {
      let claim = self.claims[index]
      return claim.token.map { .holds(claim: claim.number, token: $0) }
        ?? .waits(claim: claim.number)
    }
  }

  /// The end of a claim, to find the next one.
  struct End: Comparable, Sendable {
    let time: UInt64
    let number: UInt64

    static func < (left: End, right: End) -> Bool {
      (left.time, left.number) < (right.time, right.number)
    }
  }

  /// How many void claims a command removes before it stops.
  static var looks: Int { 64 }

  private var locks = SortedMap<Text, Lock>()
  /// The time of the last command.
  private(set) var time: UInt64 = 0
  /// The last number of a claim or grant.
  private var last: UInt64 = 0
  /// The name of each claim's lock; follows from the locks.
  private var ends = SortedMap<End, String>()
  /// The bytes of the name and owner of each claim; follows from the locks.
  private var bytes = 0

  /// The claims that got a permit by the last command; no part of the replicated state.
  private(set) var granted: [UInt64] = []

  /// How many claims there are, with void ones that are not removed yet.
  var count: Int { self.ends.count }

  init() {}

  // MARK: Commands

  /// Goes on to the time of a command, and hands on what has become free, the oldest first.
  mutating func advance(to context: ApplyContext) {
    self.granted.removeAll(keepingCapacity: true)
    self.time = max(self.time, context.timestamp.nanoseconds)
    // Claims have numbers of the log, or greater ones if a command needs several.
    self.last = max(self.last, max(1, context.logID.index.rawValue) - 1)
    let before = self.ends.count
    while before - self.ends.count < Self.looks, let next = self.ends.first,
      next.key.time <= self.time
    {
      self.change(next.value) { _, _ in }
    }
  }

  mutating func acquire(
    _ request: Coordination.Acquisition, bytesMax: Int
  ) -> Coordination.Response {
    if let rejection = self.rejection(of: request) { return .refused(rejection) }
    guard self.bytes < bytesMax else { return .refused(.full) }
    return self.change(request.name, permits: request.permits) { table, lock in
      guard lock.permits == request.permits else { return .refused(.otherPermits) }
      guard lock.claims.count < Coordination.Limits.claimsOfName else { return .refused(.crowded) }
      guard request.isQueued || lock.claims.count < lock.permits else { return .refused(.held) }
      let claim = Claim(
        number: table.nextNumber(), owner: request.owner,
        lease: UInt64(request.lease.nanoseconds), end: table.end(after: request.lease))
      table.note(claim, of: lock)
      lock.claims.append(claim)
      table.grant(&lock)
      return lock.response(at: lock.claims.count - 1)
    }
  }

  mutating func renew(_ name: String, _ number: UInt64, _ lease: Duration) -> Coordination.Response
  {
    guard Coordination.Limits.leases.contains(lease) else { return .refused(.leaseOutOfRange) }
    return self.change(name) { table, lock in
      guard let index = lock.claims.firstIndex(where: { $0.number == number }) else { return .lost }
      table.ends[lock.claims[index].expiry] = nil
      lock.claims[index].lease = UInt64(lease.nanoseconds)
      // A request that was long on its way takes no time away.
      lock.claims[index].end = max(lock.claims[index].end, table.end(after: lease))
      table.ends[lock.claims[index].expiry] = lock.name
      return lock.response(at: index)
    }
  }

  mutating func extend(_ name: String, _ number: UInt64, _ lease: Duration, at time: Timestamp)
    -> Bool
  {
    guard Coordination.Limits.leases.contains(lease), var lock = self.locks[Text(name)],
      let index = lock.claims.firstIndex(where: { $0.number == number }),
      self.holders(of: name, at: time).contains(where: { $0.claim == number })
    else { return false }
    self.ends[lock.claims[index].expiry] = nil
    lock.claims[index].end = max(lock.claims[index].end, self.end(after: lease, from: time))
    self.ends[lock.claims[index].expiry] = lock.name
    self.locks[Text(name)] = lock
    return true
  }

  mutating func release(_ name: String, _ number: UInt64) -> Coordination.Response {
    self.change(name) { table, lock in
      guard let index = lock.claims.firstIndex(where: { $0.number == number }) else { return .lost }
      table.forget(lock.claims.remove(at: index), of: lock)
      table.grant(&lock)
      return .released
    }
  }

  /// Who holds permits at this time, or at that of the last command, if it is later.
  func holders(of name: String, at time: Timestamp) -> [Coordination.Holder] {
    guard let lock = self.locks[Text(name)] else { return [] }
    let now = max(self.time, time.nanoseconds)
    return lock.claims.compactMap { claim in
      guard let token = claim.token, claim.end > now else { return nil }
      return .init(claim: claim.number, token: token, owner: claim.owner)
    }
  }

  // MARK: Rules

  private func rejection(of request: Coordination.Acquisition) -> Coordination.Refusal? {
    guard Coordination.Limits.isName(request.name),
      request.owner.utf8.count <= Coordination.Limits.nameBytes
    else { return .nameOutOfRange }
    guard Coordination.Limits.leases.contains(request.lease) else { return .leaseOutOfRange }
    guard 1...Coordination.Limits.claimsOfName ~= request.permits else { return .otherPermits }
    guard self.count < Coordination.Limits.claims else { return .full }
    return nil
  }

  /// Changes a lock whose void claims are gone, and whose free permits are with the next ones.
  @discardableResult
  private mutating func change<Result>(
    _ name: String, permits: Int = 1, _ body: (inout LockTable, inout Lock) -> Result
  ) -> Result {
    // Taken out while it changes, so that its claims are not copied.
    var lock = self.locks.removeValue(forKey: Text(name)) ?? Lock(name: name, permits: permits)
    if lock.claims.contains(where: { $0.end <= self.time }) {
      for claim in lock.claims where claim.end <= self.time { self.forget(claim, of: lock) }
      lock.claims.removeAll { $0.end <= self.time }
      self.grant(&lock)
    }
    lock.claims.releaseSpareCapacity()
    // A lock without claims has no permits of its own.
    if lock.claims.isEmpty { lock = Lock(name: name, permits: permits) }
    defer { if !lock.claims.isEmpty { self.locks[Text(name)] = lock } }
    return body(&self, &lock)
  }

  private mutating func note(_ claim: Claim, of lock: Lock) {
    self.ends[claim.expiry] = lock.name
    self.bytes += lock.bytes(of: claim)
  }

  private mutating func forget(_ claim: Claim, of lock: Lock) {
    self.ends[claim.expiry] = nil
    self.bytes -= lock.bytes(of: claim)
  }

  /// Gives free permits to the claims that have waited longest.
  private mutating func grant(_ lock: inout Lock) {
    var free = lock.permits - lock.claims.count { $0.token != nil }
    for index in lock.claims.indices where free > 0 && lock.claims[index].token == nil {
      self.ends[lock.claims[index].expiry] = nil
      lock.claims[index].token = self.nextNumber()
      lock.claims[index].end = self.end(after: .nanoseconds(Int64(lock.claims[index].lease)))
      self.ends[lock.claims[index].expiry] = lock.name
      self.granted.append(lock.claims[index].number)
      free -= 1
    }
  }

  private mutating func nextNumber() -> UInt64 {
    self.last += 1
    return self.last
  }

  /// A clock may have jumped to the end of time.
  private func end(after lease: Duration, from time: Timestamp = .epoch) -> UInt64 {
    let start = max(self.time, time.nanoseconds)
    let (end, overflow) = start.addingReportingOverflow(UInt64(lease.nanoseconds))
    return overflow ? .max : end
  }

  // MARK: Snapshots

  private enum CodingKeys: CodingKey {
    case locks, time, last
  }

  init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: CodingKeys.self)
    for lock in try values.decode([Lock].self, forKey: .locks) {
      self.locks[Text(lock.name)] = lock
    }
    self.time = try values.decode(UInt64.self, forKey: .time)
    self.last = try values.decode(UInt64.self, forKey: .last)
    for (_, lock) in self.locks {
      for claim in lock.claims { self.note(claim, of: lock) }
    }
  }

  func encode(to encoder: any Encoder) throws {
    var values = encoder.container(keyedBy: CodingKeys.self)
    try values.encode(self.locks.map { $0.value }, forKey: .locks)
    try values.encode(self.time, forKey: .time)
    try values.encode(self.last, forKey: .last)
  }
}
