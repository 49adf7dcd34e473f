import Raft
import RaftCollections

/// Keys with values and versions, and their last changes.
struct ConfigurationTree: Sendable, Codable {
  typealias Limits = Coordination.Limits

  private var entries = SortedMap<Text, Coordination.Entry>()
  private var history = SortedMap<UInt64, Coordination.Commit>()
  /// The log index of the last change.
  private(set) var revision: UInt64 = 0
  /// The last revision that the history lacks.
  private var forgotten: UInt64 = 0
  /// The bytes of all keys and values; as the sizes of the history, they are counted anew after a
  /// restore.
  private var bytes = 0
  private var historyBytes = 0
  private var historyChanges = 0

  init() {}

  // MARK: Transactions

  mutating func commit(
    _ transaction: Coordination.Transaction, at index: UInt64
  ) -> Coordination.Response {
    if let rejection = transaction.rejection { return .refused(rejection) }
    for condition in transaction.conditions {
      let version = self.entry(at: condition.key)?.version
      guard version == condition.version else {
        return .conflict(key: condition.key, version: version)
      }
    }
    if transaction.changes.contains(where: { $0.value != nil }) {
      // A replaced value counts until it is replaced.
      guard self.entries.count + transaction.changes.count <= Limits.keys,
        self.bytes + transaction.bytes <= Limits.treeBytes
      else { return .refused(.full) }
    }
    let changes = transaction.changes.filter { self.apply($0, at: index) }
    if !changes.isEmpty {
      self.revision = index
      self.remember(changes, at: index)
    }
    return .committed(revision: self.revision)
  }

  /// Makes a change; returns whether it is one.
  private mutating func apply(_ change: Coordination.Change, at index: UInt64) -> Bool {
    let former: Coordination.Entry?
    if let value = change.value {
      let entry = Coordination.Entry(key: change.key, value: value, version: index)
      former = self.entries.updateValue(entry, forKey: Text(change.key))
    } else {
      former = self.entries.removeValue(forKey: Text(change.key))
    }
    self.bytes -= former?.bytes ?? 0
    self.bytes += change.value == nil ? 0 : change.bytes
    return change.value != nil || former != nil
  }

  private mutating func remember(_ changes: [Coordination.Change], at index: UInt64) {
    // An application's machine may commit several transactions with one entry.
    let earlier = self.history[index]?.changes ?? []
    self.history[index] = .init(revision: index, changes: earlier + changes)
    self.historyChanges += changes.count
    self.historyBytes += changes.bytes
    while self.historyChanges > Limits.historyChanges || self.historyBytes > Limits.historyBytes,
      let oldest = self.history.first?.value
    {
      self.history[oldest.revision] = nil
      self.forgotten = oldest.revision
      self.historyChanges -= oldest.changes.count
      self.historyBytes -= oldest.changes.bytes
    }
  }

  // MARK: Reading

  func entry(at key: String) -> Coordination.Entry? { self.entries[Text(key)] }

  func entries(under prefix: String, after key: String?) -> Coordination.Page {
    var page = Coordination.Page(revision: self.revision)
    var bytes = 0
    let last = key.map { Text($0) }
    for (text, entry) in self.entries.elements(from: max(last ?? Text(""), Text(prefix))) {
      if text == last { continue }
      guard entry.key.begins(with: prefix) else { break }
      guard page.entries.count < Limits.pageEntries, bytes < Limits.pageBytes else {
        page.isComplete = false
        break
      }
      page.entries.append(entry)
      bytes += entry.bytes
    }
    return page
  }

  func changes(under prefix: String, since revision: UInt64) -> Coordination.Changes {
    guard revision >= self.forgotten, !self.mayBeLost(revision) else {
      return .tooFarBehind(revision: self.revision)
    }
    guard revision < self.revision else { return .commits([], through: revision) }
    var commits: [Coordination.Commit] = []
    var through = revision
    var looks = 0
    var bytes = 0
    for (_, commit) in self.history.elements(from: revision + 1) {
      guard looks < Limits.pageEntries, bytes < Limits.pageBytes else { break }
      looks += commit.changes.count
      through = commit.revision
      let changes = commit.changes.filter { $0.key.begins(with: prefix) }
      guard !changes.isEmpty else { continue }
      commits.append(.init(revision: commit.revision, changes: changes))
      bytes += changes.bytes
    }
    return .commits(commits, through: through)
  }

  /// Whether a revision may be that of a transaction which was lost in a restore.
  ///
  /// The log skips the lost indexes, so the history lacks it and continues at a recovered index.
  private func mayBeLost(_ revision: UInt64) -> Bool {
    guard revision > self.forgotten,
      let next = self.history.elements(from: revision).first?.value
    else { return false }
    return next.revision >= UnsafeRecovery.indexMin && next.revision - revision > 1
  }

  // MARK: Snapshots

  private enum CodingKeys: CodingKey {
    case entries, history, revision, forgotten
  }

  init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: CodingKeys.self)
    for entry in try values.decode([Coordination.Entry].self, forKey: .entries) {
      self.entries[Text(entry.key)] = entry
    }
    for commit in try values.decode([Coordination.Commit].self, forKey: .history) {
      self.history[commit.revision] = commit
    }
    self.revision = try values.decode(UInt64.self, forKey: .revision)
    self.forgotten = try values.decode(UInt64.self, forKey: .forgotten)
    for (_, entry) in self.entries { self.bytes += entry.bytes }
    for (_, commit) in self.history {
      self.historyChanges += commit.changes.count
      self.historyBytes += commit.changes.bytes
    }
  }

  func encode(to encoder: any Encoder) throws {
    var values = encoder.container(keyedBy: CodingKeys.self)
    try values.encode(self.entries.map { $0.value }, forKey: .entries)
    try values.encode(self.history.map { $0.value }, forKey: .history)
    try values.encode(self.revision, forKey: .revision)
    try values.encode(self.forgotten, forKey: .forgotten)
  }
}

extension Coordination.Entry {
  var bytes: Int { self.key.utf8.count + self.value.count }
}

extension Coordination.Change {
  var bytes: Int { self.key.utf8.count + (self.value?.count ?? 0) }
}

extension [Coordination.Change] {
  var bytes: Int { self.reduce(0) { $0 + $1.bytes } }
}
