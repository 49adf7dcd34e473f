/// What a write does to the space on the disks, which decides how much of their reserves it may use.
@usableFromInline
package enum SpaceUse: Comparable, Sendable {
  /// It frees space, or is a step towards that; it may use half of the reserve.
  case deletion
  /// It keeps work going, as the renewal of a lock does.
  ///
  /// There may be no end of such writes, so they leave a quarter of the reserve to deletions.
  case upkeep
  /// It adds data, and gets none of the reserve.
  case growth
}

extension DiskRoom {
  /// How many bytes the writes of this kind may take.
  package func byteCount(for use: SpaceUse, reserveSize: Int) -> Int {
    switch use {
    case .deletion: max(self.forGrowth, self.forDeletion)
    case .upkeep: max(self.forGrowth, self.forDeletion - reserveSize / 4)
    case .growth: self.forGrowth
    }
  }
}
