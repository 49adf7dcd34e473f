import RaftConcurrency
import Synchronization

/// The store of a durable machine, which may share its disk with the log.
package protocol DiskUser: Sendable {
  /// Takes the ledger, and the function that learns how the disk is used; called before the store is opened.
  ///
  /// For ``DiskEvent/full(attempts:)``, the function returns whether the write should be tried again.
  func observeDisk(_ ledger: DiskLedger, _ handler: @escaping @Sendable (DiskEvent) -> Bool)

  /// The free bytes of its disk, if they are known.
  var availableBytes: Int? { get }

  /// Gives back what it can spare if the disk is tight, and returns the unused bytes within its files.
  ///
  /// It is called with access to the machine.
  func tidyUp() -> Int
}

/// What a machine tells its node about the disk.
package enum DiskEvent: Sendable {
  /// It has written some more.
  case written
  /// A write lacks space, after so many earlier attempts.
  case full(attempts: Int)
  /// That write has ended.
  case resumed

  /// These get ever more of the reserve; if that does not help, the machine pauses before each further one.
  package static let quickAttempts = 20
}

extension RaftNode {
  /// The room on the disks of this server and its peers.
  package var disk: DiskLedger { self.core.disk }

  /// On a leader: what further writes may cost.
  package var room: DiskRoom {
    let disk = self.core.disk
    guard let membership = self.metrics.effectiveMembership.membership else { return .zero }
    return disk.room(of: self.id, in: membership, at: self.clock.now()).less(disk.claimed)
  }

  /// Whether this follower has no room for what its leader sends.
  package var isStuckForSpace: Bool { self.core.isStuckForSpace.load(ordering: .relaxed) }

  /// The free bytes on the disk of the machine's database, for which older releases ask.
  package var availableMachineBytes: Int? { self.core.diskUser?.availableBytes }
}

extension RaftCore {
  var diskUser: (any DiskUser)? { self.worker.durability?.store as? any DiskUser }

  /// Begins to measure the disks of a standalone node; a host does that for all its groups.
  func measureSpace() {
    self.disk.requestTrial()
    self.reserve?.measureSpace()
    self.measureDatabase()
  }

  /// Begins to count the free pages of the database, and to measure its disk; `false` if that is under way.
  @discardableResult
  func measureDatabase() -> Bool {
    guard let user = self.diskUser else { return true }
    guard !self.isMeasuringMachine.exchange(true, ordering: .relaxed) else { return false }
    // A host's databases are on the disk of its log.
    let hasOwnDisk: Bool = self.hosting == nil
    @Sendable func note(free: @autoclosure () -> Int?, reusable: Int) {
      if hasOwnDisk, case let free = free() ?? DiskRoom.bytesMax {
        self.disk.update { $0.machineFree = free }
      }
      self.diskClaim.reusableBytes = reusable
      self.isMeasuringMachine.store(false, ordering: .relaxed)
    }
    // A paused machine needs no space.
    let access = MachineWorker.MachineAccess(
      lend: { note(free: user.availableBytes, reusable: user.tidyUp()) },
      reject: { note(free: nil, reusable: 0) })
    if !self.worker.add(.lend(access)) { access.reject() }
    return true
  }

  /// Gives the machine pieces of the reserve, or else has it wait; the node takes no commands meanwhile.
  func note(_ event: DiskEvent) -> Bool {
    guard case .full(let attempts) = event else {
      self.reserve?.measureSpace()
      if case .resumed = event { self.send(DriverRequest { $0.space.isMachineFull = false }) }
      return false
    }
    let isEarly = attempts < DiskEvent.quickAttempts
    if self.reserve?.releaseSpace(pieces: isEarly ? 1 << attempts : 1) == true, isEarly {
      return true
    }
    self.reserve?.measureSpace()
    self.send(DriverRequest { $0.space.isMachineFull = true })
    return self.repairer?.mayBlockMachine == true
  }
}
