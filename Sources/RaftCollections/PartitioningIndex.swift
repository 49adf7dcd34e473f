extension RandomAccessCollection {
  /// The index of the first element that satisfies the predicate, or `endIndex`, by binary search.
  ///
  /// All elements that satisfy it must follow all that do not.
  @inlinable
  package func partitioningIndex<Failure>(
    where belongsInSecondPartition: (Element) throws(Failure) -> Bool
  ) throws(Failure) -> Index {
    var (low, high) = (self.startIndex, self.endIndex)
    while low < high {
      let middle = self.index(low, offsetBy: self.distance(from: low, to: high) / 2)
      if try belongsInSecondPartition(self[middle]) {
        high = middle
      } else {
        low = self.index(after: middle)
      }
    }
    return low
  }
}
