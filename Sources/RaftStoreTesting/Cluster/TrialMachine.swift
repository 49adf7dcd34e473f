package import Raft
import RaftConcurrency

/// The state machine for trials of stores and transports; its state is the list of its commands.
///
/// With a ``TrialDatabase`` it is durable, so its nodes store marks and stream their state, as on SQLite.
package struct TrialMachine: DurableStateMachine {
  private let database: TrialDatabase?
  private var commands: [[UInt8]] = []

  package init(in database: TrialDatabase? = nil) { self.database = database }

  /// The command with this number, which must be below 256.
  ///
  /// Every eighth is large, so that a snapshot needs several pieces.
  package static func command(_ number: Int) -> [UInt8] {
    [UInt8(number)] + StoreFixture.content(number % 8 == 3 ? 30_000 : number, seed: UInt64(number))
  }

  /// The numbers of the applied commands; -1 for one whose bytes have changed.
  package var numbers: [Int] {
    self.commands.map { command in
      command.first.flatMap { command == Self.command(Int($0)) ? Int($0) : nil } ?? -1
    }
  }

  package var durableStore: (any DurableStore)? { self.database }

  package mutating func recover() -> LogID? {
    guard let content = self.database?.content.withLock({ $0 }) else { return nil }
    self.commands = content.commands
    return content.position
  }

  package mutating func apply(_ command: [UInt8], in context: ApplyContext) {
    self.commands.append(command)
  }

  package func finishBatch() { self.database?.content.withLock { $0.staged = self.commands } }

  package func freeze() -> any FrozenState { Frozen(commands: self.commands) }

  package mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var reader: PayloadReader = try await content.readToEnd()
    self.commands = []
    while !reader.isAtEnd {
      let count: UInt32 = try reader.read()
      self.commands.append(try reader.read(count: Int(count)))
    }
    self.database?.content.withLock {
      $0 = TrialDatabase.Content(commands: self.commands, position: snapshot.lastLogID)
    }
  }

  private struct Frozen: FrozenState {
    let commands: [[UInt8]]

    func write(to sink: SnapshotSink) async throws {
      for command in self.commands {
        var writer = PayloadWriter()
        writer.write(UInt32(command.count))
        writer.write(command)
        try await sink.write(writer.bytes)
      }
    }
  }
}

/// The simulated database of a ``TrialMachine``; it is kept in memory, and outlives its node.
package final class TrialDatabase: DurableStore {
  fileprivate struct Content {
    var commands: [[UInt8]] = []
    var position: LogID?
    /// All commands, including those of the batch that is not committed yet.
    var staged: [[UInt8]]?
    var notes: [(index: LogIndex, bytes: [UInt8])] = []
  }

  fileprivate let content = Guarded(Content())

  package init() {}

  package var byteCount: UInt64 {
    self.content.withLock { UInt64($0.commands.reduce(0) { $0 + $1.count }) }
  }

  package func commit(through position: LogID, notes: [UInt8]) {
    self.content.withLock { content in
      content.commands = content.staged.take() ?? content.commands
      content.position = position
      content.notes.append((position.index, notes))
    }
  }

  package func sync(discardingNotesThrough index: LogIndex?) {
    self.content.withLock { $0.notes.removeAll { $0.index < index.nextIndex } }
  }

  package func notes() -> [[UInt8]] { self.content.withLock { $0.notes.map(\.bytes) } }
}
