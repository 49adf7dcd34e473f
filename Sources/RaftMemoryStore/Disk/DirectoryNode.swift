import Raft

/// The names in a directory, as processes see them and as a power cut would leave them.
struct DirectoryNode {
  /// The visible names with their nodes.
  private(set) var cached: [String: Int] = [:]
  /// The durable names with their nodes.
  private(set) var durable: [String: Int] = [:]
  /// The changes that the next sync of the directory makes durable, in order.
  private(set) var unsynced: [Change] = []

  /// Names that change in one step; `nil` removes a name.
  struct Change {
    var entries: [(name: String, node: Int?)]

    func apply(to names: inout [String: Int]) {
      for (name, node) in self.entries { names[name] = node }
    }
  }

  mutating func make(_ entries: [(name: String, node: Int?)]) {
    let change = Change(entries: entries)
    change.apply(to: &self.cached)
    self.unsynced.append(change)
  }

  mutating func sync() {
    for change in self.unsynced { change.apply(to: &self.durable) }
    self.unsynced = []
  }

  /// A failed sync: the changes stay visible, but no later sync makes them durable.
  mutating func failSync() {
    self.unsynced = []
  }

  /// Applies what this crash mode keeps of the unsynced changes.
  mutating func crash(_ mode: CrashMode, _ random: inout SeededGenerator) {
    let kept: Int
    switch mode {
    case .keepAll: return
    case .dropUnsynced: kept = 0
    case .torn, .scattered, .prefix, .sectors: kept = random.below(self.unsynced.count + 1)
    }
    for change in self.unsynced.prefix(kept) { change.apply(to: &self.durable) }
    self.unsynced = []
    self.cached = self.durable
  }

  /// All nodes that the directory refers to, visibly or durably.
  var reachable: Set<Int> {
    Set(self.cached.values).union(self.durable.values)
      .union(self.unsynced.flatMap { $0.entries.compactMap(\.node) })
  }
}
