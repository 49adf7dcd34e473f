/// Storage that is unfit for a leader: a disk that hangs, or one that is nearly full.
///
/// A quorum commits without the leader's disk, so the followers would notice nothing, while the
/// leader's own writes wait and it cannot read older entries for its peers.
extension Engine {
  /// Since when the disk hangs; `nil` if it does not.
  ///
  /// It hangs if it has reported no write for ``EngineConfiguration/diskStallLimit`` while some
  /// wait.
  @inline(__always)
  package var stalledSince: Instant? {
    guard let due = self.stallDue, due <= self.now else { return nil }
    return self.io.waitingSince
  }

  /// When the disk counts as hanging if it reports no write until then.
  @inline(__always)
  var stallDeadline: Instant {
    guard let due = self.stallDue, self.now < due else { return .distantFuture }
    return due
  }

  @inline(__always)
  private var stallDue: Instant? {
    guard let since = self.io.waitingSince, let limit = self.configuration.diskStallLimit else {
      return nil
    }
    return since.advanced(byNanoseconds: limit)
  }

  /// Whether another node should lead if it can.
  @inline(__always)
  var isUnfit: Bool {
    self.isShort || self.isPaused || self.stalledSince != nil || self.silence.isDiskHanging
  }

  /// Notes that the disk became nearly full, or has space again.
  mutating func shortageChanged(_ isShort: Bool) {
    guard isShort != self.isShort else { return }
    self.isShort = isShort
    if isShort, case .following = self.role { self.resetElectionTimer() }
  }

  /// Asks one voter after another to take over while this leader's storage is unfit.
  ///
  /// If no voter is left, a leader with a hanging disk steps down, which needs no disk. One whose
  /// disk is nearly full continues to lead, since reads need no space, and asks again later. If no
  /// other member could lead, this leader continues in either case.
  mutating func handOverIfUnfit() {
    guard self.isUnfit, !(self.effective?.isAlone(self.id) ?? true), var lead = self.takeLead()
    else {
      if self.isLeader {
        self.leaderships[0].declined = []
        self.leaderships[0].asksAgainAt = nil
      }
      return
    }
    let deadline = self.now.advanced(byNanoseconds: self.configuration.transferTimeout)
    let isStalled = self.stalledSince != nil
    if let transfer = lead.transfer {
      if isStalled { lead.transfer?.deadline = min(transfer.deadline, deadline) }
      if !lead.declined.contains(transfer.target) { lead.declined.append(transfer.target) }
    } else if let target = self.bestSuccessor(lead, except: lead.declined) {
      lead.declined.append(target)
      lead.transfer = Transfer(target: target, deadline: deadline)
      self.askToTakeOver(&lead)
    } else if isStalled {
      self.giveBack(lead)
      self.stepDown(for: nil)
      self.resetElectionTimer()
      return
    } else if let due = lead.asksAgainAt, due <= self.now {
      lead.declined = []
      lead.asksAgainAt = nil
    } else if lead.asksAgainAt == nil {
      lead.asksAgainAt = self.now.advanced(byNanoseconds: self.configuration.abandonAfter)
    }
    self.giveBack(lead)
  }
}
