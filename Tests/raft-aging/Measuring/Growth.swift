/// How one count has changed between two readings, and how much it may.
///
/// No count is the same in two readings, since threads, timers and the segments of logs come and go.
/// Each limit lies above that noise, and none depends on the size of what is already there.
struct Growth: CustomStringConvertible {
  enum Quantity: String, CaseIterable {
    case blocks
    /// An array or a dictionary is one block, however large it grows.
    case bytes
    case stack
    case descriptors
    /// The allocations of one round, which stand for its CPU time.
    case work
  }

  let quantity: Quantity
  let amount: Int
  let limit: Int

  init(of quantity: Quantity, from young: Reading, to old: Reading) {
    self.quantity = quantity
    switch quantity {
    case .blocks:
      self.amount = old.census.liveBlocks - young.census.liveBlocks
      self.limit = max(48, (old.rounds - young.rounds) / 2)
    case .bytes:
      self.amount = old.census.liveBytes - young.census.liveBytes
      self.limit = 128 << 10
    case .stack:
      self.amount = old.census.deepestStack - young.census.deepestStack
      self.limit = 16 << 10
    case .descriptors:
      self.amount = old.census.descriptors - young.census.descriptors
      self.limit = 8
    case .work:
      self.amount = old.allocationsPerRound - young.allocationsPerRound
      self.limit = young.allocationsPerRound / 3
    }
  }

  var isExcessive: Bool { self.amount > self.limit }

  var description: String {
    "\(self.quantity) \(self.amount < 0 ? "" : "+")\(self.amount)"
      + (self.isExcessive ? " (limit \(self.limit))" : "")
  }
}
