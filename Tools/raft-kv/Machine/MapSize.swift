import RaftCollections
import Synchronization

/// The size of a server's map, for threads that must not wait for the machine.
final class MapSize: Sendable {
  private let count = Atomic(0)

  var bytes: Int {
    get { self.count.load(ordering: .relaxed) }
    set { self.count.store(newValue, ordering: .relaxed) }
  }

  /// The size of an entry: its key, its value, and a fixed share for the map itself.
  static func of(_ key: Key, _ value: String?) -> Int {
    value.map { key.text.utf8.count + $0.utf8.count + 64 } ?? 0
  }
}

extension KVCommand {
  /// The values that the command may leave under its keys, for each of its outcomes.
  fileprivate var outcomes: [[(key: Key, value: String?)]] {
    switch self {
    case .set(let key, let value): [[(key, value)]]
    case .compareAndSet(let key, _, let value): [[(key, value)], []]
    case .expire: [[]]
    case .transaction(let transaction):
      ([transaction.operations]
        + (transaction.conditions.isEmpty ? [] : [transaction.alternatives]))
        .map { operations in
          operations.compactMap { operation in
            switch operation {
            case .set(let key, let value, _): (key, value)
            case .delete(let key): (key, nil)
            case .get: nil
            }
          }
        }
    }
  }

  /// No map grows by more bytes.
  var growthMax: Int {
    if case .set(let key, let value) = self { return MapSize.of(key, value) }
    return self.outcomes.joined().reduce(0) { $0 + MapSize.of($1.key, $1.value) }
  }
}

extension KVMap {
  /// By how many bytes these commands make the map grow at most, whichever of their conditions hold.
  func growth(by commands: [KVCommand]) -> Int {
    /// The least that each key which an earlier command may have changed now takes.
    var least: [Key: Int] = [:]
    func size(_ key: Key) -> Int {
      least[key] ?? MapSize.of(key, (try? self.value(of: key))?.value)
    }
    return commands.reduce(0) { total, command in
      let outcomes = command.outcomes.map { changes in
        Dictionary(changes.map { ($0.key, MapSize.of($0.key, $0.value)) }) { $1 }
      }
      let growth = outcomes.map { $0.reduce(0) { $0 + $1.value - size($1.key) } }.max() ?? 0
      for key in Set(outcomes.flatMap(\.keys)) {
        least[key] = outcomes.map { $0[key] ?? size(key) }.min()
      }
      return total + growth
    }
  }
}
