import RaftConcurrency
import Testing

@testable import Raft

@Suite("The budget of open databases")
struct DatabaseBudgetTests {
  /// A database and its worker, whose steps the test takes.
  private final class Tenant: SleepingStore, @unchecked Sendable {
    let byteCount: UInt64 = 0
    let (isBusy, hasStagedChange, isWritingLargeChange) = (false, false, false)
    var isSeldomNeeded = false
    var isAwake = false
    var canSleep = true
    var hasLongCommand = false
    private let requests = Guarded(0)
    private let account: DatabaseAccount
    private var turn: Promise<Void>?

    init(in budget: DatabaseBudget) {
      self.account = DatabaseAccount(in: budget) { [requests] _ in requests.withLock { $0 += 1 } }
    }

    var isAsked: Bool { self.requests.withLock { $0 > 0 } }
    var isWaiting: Bool { self.turn != nil && self.turn?.current == nil }

    func begin(needsSlot: Bool = true) {
      self.turn = self.account.budget.begin(self.account, needsSlot: needsSlot)
    }

    func end(isUse: Bool = true) {
      #expect(!self.isWaiting)
      self.isAwake = true
      self.account.endJob(in: self, isUse: isUse)
    }

    func use() {
      self.begin()
      self.end()
    }

    func doRequest() {
      #expect(self.isAsked)
      self.requests.withLock { $0 -= 1 }
      self.account.sendToSleep(self)
    }

    func join(_ account: DatabaseAccount) {}
    func fallAsleep() { self.isAwake = !self.canSleep }
    func commit(through position: LogID, notes: [UInt8]) {}
    func sync(discardingNotesThrough index: LogIndex?) {}
    func notes() -> [[UInt8]] { [] }
  }

  private let timers = Guarded<[@Sendable () -> Void]>([])
  private let budget: DatabaseBudget
  private let a: Tenant, b: Tenant, c: Tenant, d: Tenant

  /// Two slots, which `a` and then `b` have used.
  init() {
    let budget = DatabaseBudget(slotCount: 2) { [timers] job in timers.withLock { $0.append(job) } }
    self.budget = budget
    (self.a, self.b) = (Tenant(in: budget), Tenant(in: budget))
    (self.c, self.d) = (Tenant(in: budget), Tenant(in: budget))
    self.a.use()
    self.b.use()
  }

  private func sweep() { for job in self.timers.withLock({ exchange(&$0, with: []) }) { job() } }

  @Test("The database that was unused for longest makes room, and jobs get slots in their order")
  func order() {
    self.a.use()
    self.c.begin()
    #expect(self.c.isWaiting && self.b.isAsked && !self.a.isAsked)
    self.d.begin()
    self.a.doRequest()
    #expect(!self.c.isWaiting && self.d.isWaiting)
    self.b.doRequest()
    #expect(!self.d.isWaiting && self.budget.openCount == 2)
  }

  @Test("Databases that are open only for their start take no more than the first 32 slots")
  func starts() {
    let budget = DatabaseBudget(slotCount: 100) { _ in }
    let tenants = (0..<60).map { _ in Tenant(in: budget) }
    for (number, tenant) in tenants.enumerated() {
      tenant.isSeldomNeeded = number < 50
      tenant.use()
    }
    #expect(tenants.indices.filter { !tenants[$0].isAwake } == Array(32..<50))
    #expect(budget.openCount == 42)
  }

  @Test("A job does not wait for a database that becomes busy after it was asked")
  func busyHolder() {
    self.c.begin()
    self.a.begin(needsSlot: false)
    self.b.doRequest()
    #expect(!self.c.isWaiting)
    self.a.end()
    self.a.doRequest()
    #expect(self.a.isAwake)
  }

  @Test("While all holders are busy, a job waits for the first that ends")
  func allBusy() {
    for tenant in [self.a, self.b, self.c] { tenant.begin() }
    #expect(!self.a.isAsked && !self.b.isAsked)
    self.b.end()
    self.b.doRequest()
    #expect(!self.c.isWaiting)
  }

  @Test("A database that cannot close is not asked again at once, and another makes room")
  func unable() {
    self.a.canSleep = false
    self.c.begin()
    self.a.doRequest()
    #expect(!self.a.isAsked)
    self.b.doRequest()
    #expect(!self.c.isWaiting)
  }

  @Test("A database that wakes without a slot goes back to sleep if none is free")
  func withoutSlot() {
    self.c.begin(needsSlot: false)
    self.c.end(isUse: false)
    #expect(!self.c.isAwake && !self.a.isAsked && self.budget.openCount == 2)
  }

  @Test("A database sleeps if it is unused between two sweeps, and the timer ends with the last")
  func idle() {
    self.sweep()
    self.b.use()
    #expect(!self.a.isAsked)
    self.sweep()
    self.a.doRequest()
    #expect(!self.a.isAwake && !self.b.isAsked)
    self.sweep()
    self.b.doRequest()
    self.sweep()
    #expect(self.budget.openCount == 0 && self.timers.withLock { $0.isEmpty })
  }

  @Test("Long commands in all slots keep no other database waiting")
  func longCommands() {
    for tenant in [self.a, self.b] {
      (tenant.hasLongCommand, tenant.canSleep) = (true, false)
      tenant.use()
    }
    self.c.use()
    #expect(self.budget.openCount == 3 && !self.a.isAsked && !self.b.isAsked)
    for tenant in [self.a, self.b] {
      tenant.hasLongCommand = false
      tenant.use()
    }
    #expect(self.c.isAsked)
  }

  @Test("None sleeps for being idle while many others open")
  func filling() {
    let budget = DatabaseBudget(slotCount: 999) { [timers] job in timers.withLock { $0.append(job) }
    }
    let tenants = (0..<400).map { _ in Tenant(in: budget) }
    for (number, tenant) in zip(1..., tenants) {
      tenant.use()
      if number.isMultiple(of: 100) { self.sweep() }
    }
    #expect(!tenants[0].isAsked)
    for _ in 1...2 { self.sweep() }
    #expect(tenants[0].isAsked && tenants[399].isAsked)
  }

  @Test("While many are written, an idle one keeps its pages until memory is short, or it is old")
  func deferredWrites() {
    func sweepsUntilWrite(beside count: Int, of pageCount: Int) -> Int? {
      let writes = DeferredWrites { [timers] job in timers.withLock { $0.append(job) } }
      let isAsked = Guarded(false)
      let idle = DatabaseAccount(in: self.budget) { _ in isAsked.withLock { $0 = true } }
      let others = (0..<count).map { _ in DatabaseAccount(in: self.budget) { _ in } }
      #expect(writes.admit(1, of: idle) { _ in })
      return (1...200).first { _ in
        for other in others { #expect(writes.admit(pageCount, of: other) { _ in }) }
        self.sweep()
        return isAsked.withLock { $0 }
      }
    }
    #expect(sweepsUntilWrite(beside: 10, of: 1) == 2)
    #expect(sweepsUntilWrite(beside: 100, of: 1) == 101)
    #expect(sweepsUntilWrite(beside: 400, of: 32) == 2)
  }

  @Test("The write-ahead logs share their bytes")
  func logShare() {
    #expect(self.budget.logBytesShare == 16 << 20)
  }
}
