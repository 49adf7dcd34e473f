/// How a write affects disk space, which decides how much of the reserve it may use.
@usableFromInline
package enum SpaceUse: Comparable, Sendable {
  /// The write frees space, or is a step towards that; it may use half of the reserve.
  case deletion
  /// The write keeps work going, as the renewal of a lock does; it may use a quarter of the
  /// reserve.
  ///
  /// Such writes may never stop, so they leave the second quarter to deletions.
  case upkeep
  /// The write adds data, and may use none of the reserve.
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
