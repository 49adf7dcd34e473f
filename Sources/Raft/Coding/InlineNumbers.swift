/// Numbers at positions from 0 on, all 0 at first; the first eight need no allocation.
struct InlineNumbers {
  private var first = SIMD8<Int64>()
  private var others: [Int] = []

  subscript(position: Int) -> Int {
    @inline(__always) get {
      guard position >= 8 else { return Int(truncatingIfNeeded: self.first[position]) }
      return position - 8 < self.others.count ? self.others[position - 8] : 0
    }
    @inline(__always) set {
      guard position >= 8 else {
        self.first[position] = Int64(newValue)
        return
      }
      if position - 8 >= self.others.count { self.extend(to: position + 1) }
      self.others[position - 8] = newValue
    }
  }

  /// Makes room for this many numbers.
  mutating func extend(to count: Int) {
    guard count - 8 > self.others.count else { return }
    self.others += repeatElement(0, count: count - 8 - self.others.count)
  }
}
