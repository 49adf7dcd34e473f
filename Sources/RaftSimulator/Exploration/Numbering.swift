/// Gives equal values the same number, so that a state of a search is a few integers.
struct Numbering<Value: Hashable> {
  private var values: [Value] = []
  /// The numbers by hash, so that each value is stored and hashed only once; a collision takes the
  /// next key.
  private var numbers: [Int: Int32] = [:]

  var count: Int { self.values.count }

  subscript(number: Int32) -> Value { self.values[Int(number)] }

  mutating func number(of value: Value) -> Int32 {
    var key = value.hashValue
    while let known = self.numbers[key] {
      if self.values[Int(known)] == value { return known }
      key &+= 1
    }
    self.numbers[key] = Int32(self.count)
    self.values.append(value)
    return Int32(self.count - 1)
  }
}
