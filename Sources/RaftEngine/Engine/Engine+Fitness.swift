/// Transfers the leadership away from an unhealthy leader, such as one whose disk is stalled or
/// nearly full.
///
/// A quorum commits without the leader's disk, so the followers would start no election, although
/// the leader's own writes wait and it cannot read older entries for its peers.
extension Engine {
  /// Since when the disk has been stalled; `nil` if it is not.
  ///
  /// It is stalled if writes are pending and none has completed for
  /// ``EngineConfiguration/diskStallLimit``.
  @inline(__always)
  package var stalledSince: Instant? {
    guard let due = self.stallDue, due <= self.now else { return nil }
    return self.io.waitingSince
  }

  /// When the disk will count as stalled, unless a write completes first.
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

  /// Whether this node should avoid leading: its disk is nearly full or stalled, or it has paused
  /// applying.
  @inline(__always)
  var isUnhealthy: Bool {
    self.isLowOnDiskSpace || self.isPaused || self.stalledSince != nil
      || self.quiescence.isDiskHanging
  }

  /// Notes that the disk became nearly full, or has space again.
  mutating func shortageChanged(_ isShort: Bool) {
    guard isShort != self.isLowOnDiskSpace else { return }
    self.isLowOnDiskSpace = isShort
    if isShort, case .following = self.role { self.resetElectionTimer() }
  }

  /// Tries to transfer the leadership to one voter after another while this leader is unhealthy.
  ///
  /// When all have been tried, a leader with a stalled disk steps down, which needs no disk write.
  /// Any other keeps leading and retries later; a full disk still serves reads. If no other member
  /// can lead, this leader stays in either case. One that is held steps down at once.
  mutating func transferIfUnhealthy() {
    if self.isHeld, self.isLeader {
      self.stepDown(for: nil)
      return self.resetElectionTimer()
    }
    guard self.isUnhealthy, !(self.effective?.isAlone(self.id) ?? true),
      var lead = self.takeLeaderState()
    else {
      if self.isLeader {
        self.leaderships[0].triedTransferTargets = []
        self.leaderships[0].transferRetryAt = nil
      }
      return
    }
    let deadline = self.now.advanced(byNanoseconds: self.configuration.transferTimeout)
    let isStalled = self.stalledSince != nil
    if let transfer = lead.transfer {
      if isStalled { lead.transfer?.deadline = min(transfer.deadline, deadline) }
      if !lead.triedTransferTargets.contains(transfer.target) {
        lead.triedTransferTargets.append(transfer.target)
      }
    } else if let target = self.bestSuccessor(lead, except: lead.triedTransferTargets) {
      lead.triedTransferTargets.append(target)
      lead.transfer = Transfer(target: target, deadline: deadline)
      self.sendTransferIfCaughtUp(&lead)
    } else if isStalled {
      self.restoreLeaderState(lead)
      self.stepDown(for: nil)
      self.resetElectionTimer()
      return
    } else if let due = lead.transferRetryAt, due <= self.now {
      lead.triedTransferTargets = []
      lead.transferRetryAt = nil
    } else if lead.transferRetryAt == nil {
      lead.transferRetryAt = self.now.advanced(byNanoseconds: self.configuration.abandonAfter)
    }
    self.restoreLeaderState(lead)
  }
}
