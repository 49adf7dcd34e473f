extension Array {
  /// Divides the elements into consecutive parts, whose lengths differ by at most one.
  func parts(_ count: Int) -> [[Element]] {
    (0..<count).map { Array(self[($0 * self.count / count)..<(($0 + 1) * self.count / count)]) }
  }
}

extension [Double] {
  /// The value in the middle, or the mean of the two there; `nil` without values.
  var median: Double? {
    guard !self.isEmpty else { return nil }
    let sorted = self.sorted()
    return (sorted[(sorted.count - 1) / 2] + sorted[sorted.count / 2]) / 2
  }

  /// The arithmetic mean; `nil` without values.
  var mean: Double? { self.isEmpty ? nil : self.reduce(0, +) / Double(self.count) }
}
