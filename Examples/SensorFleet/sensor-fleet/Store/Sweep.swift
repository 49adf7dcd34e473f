/// Which values a server may forget.
struct Expiry {
  /// Values before this time are too old, in milliseconds since 1970.
  var time = Int64.min
  /// When the fleet's log still said so, by the steady clock.
  ///
  /// What arrived later is not removed: the fleet may keep readings for longer by now, and have taken
  /// old ones again, while this server lags behind the log.
  var confirmedAt = Duration.zero
}

/// Chooses the old blocks that a round of merging writes anew.
struct Sweep {
  var expiry = Expiry()
  /// The numbers of files that are to be given up.
  var poor: Set<UInt64> = []
  /// How many more bytes the round may take on: it holds all of them in memory.
  var budget = 0
  /// Whether a block calls for work, now or in a later round.
  private(set) var hasWork = false

  /// What becomes of a block.
  mutating func merge(of block: StoredBlock, birth: UInt64) -> Merge {
    var merge = Merge(block, birth: birth)
    let isPoor = self.poor.contains(block.file.number)
    if isPoor || block.size > 0 && block.firstTime < self.expiry.time { self.hasWork = true }
    let expiry = block.file.openedAt <= self.expiry.confirmedAt ? self.expiry.time : .min
    if block.size == 0 || block.lastTime < expiry {
      merge.isForgotten = true
      merge.isDue = block.size > 0 || isPoor
    } else if self.budget > 0, isPoor || block.firstTime < expiry {
      self.budget -= block.size
      merge.isDue = true
      if block.firstTime < expiry { merge.expiry = expiry }
    }
    return merge
  }
}
