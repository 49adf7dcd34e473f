import RaftConcurrency

/// Writes to keys that nobody else writes: those that were acknowledged must be there for ever.
final class Ledger: Sendable {
  /// One key and what was written there.
  struct Line: Hashable, Sendable {
    let key: String
    let value: String

    /// A command that writes the line, and leaves a trace if it is applied again.
    var transaction: String {
      """
      {"Transaction":{"if":[{"key":"\(self.key)"}],\
      "then":[{"Set":{"key":"\(self.key)","value":"\(self.value)"}}],\
      "else":[{"Set":{"key":"again-\(self.key)","value":""}}]}}
      """
    }
  }

  /// A time, as the numbers of writes that were begun and acknowledged before it.
  struct Mark: Sendable {
    let begun: Int
    let acknowledged: Int
  }

  private struct State {
    var begun: [Line] = []
    var acknowledged: [(line: Line, version: UInt64)] = []
    var unknown = 0
    var rejected: [(line: Line, reason: String)] = []
  }

  private let state = Guarded(State())

  /// The present time.
  var mark: Mark {
    self.state.withLock { Mark(begun: $0.begun.count, acknowledged: $0.acknowledged.count) }
  }

  /// Notes a write before it is sent.
  func begin(_ line: Line) { self.state.withLock { $0.begun.append(line) } }

  /// Notes what became of a write.
  func note(_ line: Line, _ outcome: ServerClient.Outcome<UInt64>) {
    self.state.withLock { state in
      switch outcome {
      case .done(let version): state.acknowledged.append((line, version))
      case .unknown: state.unknown += 1
      case .rejected(let reason): state.rejected.append((line, reason))
      }
    }
  }

  /// The writes that were acknowledged.
  var acknowledged: [Line] { self.state.withLock { $0.acknowledged.map(\.line) } }

  /// How many may have taken effect.
  var unknownCount: Int { self.state.withLock { $0.unknown } }

  /// What shows that these keys are not the cluster's state at one point between two times.
  func violations(in keys: [String: ServerClient.StoredValue], from: Mark, to: Mark) -> [String] {
    let state = self.state.withLock { $0 }
    let newest = keys.values.map(\.version).max() ?? 0
    var found = keys.keys.filter { $0.hasPrefix("again-") }.sorted().map {
      "\($0.dropFirst("again-".count)) was applied twice"
    }
    for (index, (line, version)) in state.acknowledged.enumerated()
    where index < from.acknowledged || version <= newest {
      guard keys[line.key] != ServerClient.StoredValue(value: line.value, version: version) else {
        continue
      }
      let there =
        keys[line.key].map { "has '\($0.value)' with version \($0.version)" } ?? "is missing"
      found.append("\(line.key) was acknowledged with version \(version), and \(there)")
    }
    for (line, reason) in state.rejected where keys[line.key] != nil {
      found.append("\(line.key) took effect, although the response was: \(reason)")
    }
    for line in state.begun[to.begun...] where keys[line.key] != nil {
      found.append("\(line.key) is there, although it was written later")
    }
    return Array(found.prefix(5))
  }

  /// Those of the keys that no write in this ledger has, sorted.
  func foreign(among keys: some Sequence<String>) -> [String] {
    Set(keys).subtracting(self.state.withLock { $0.begun }.map(\.key)).sorted()
  }

  /// What of the acknowledged writes a server does not hold as it was written, in words.
  func losses(at server: String, holding found: [String: String?]) -> [String] {
    self.acknowledged.compactMap { line in
      guard let response = found[line.key] else {
        return "\(line.key): it was acknowledged, and \(server) was not asked for it"
      }
      guard response != line.value else { return nil }
      let there = response.map { "'\($0)'" } ?? "nothing"
      return "\(line.key): '\(line.value)' was acknowledged, \(server) has \(there)"
    }
  }
}
