#if !BEFORE_0_4
import RaftService

/// The journal as a `ReplicatedState`.
struct OperationJournal: ReplicatedState {
  typealias Event = String
  typealias Effect = String

  struct Append: ReplicatedOperation, EntryOperation {
    var entry: Entry

    func apply(to journal: inout OperationJournal, in step: Step<OperationJournal>)
      throws(Rejection) -> Int
    {
      let number = journal.lines.count + 1
      journal.lines[number] = self.line(in: step)
      if case .note(let details?) = self.entry.purpose { journal.details.append(details) }
      self.askForActions(in: step)
      if self.entry.fails { throw Rejection() }
      return number
    }
  }

  static let version: Int = 2
  static let operations: Operations<OperationJournal> = ["append": Append.self]

  var lines: SortedMap<Int, Line> = SortedMap()
  var details: [Details] = []
}

extension OperationJournal: Journal {
  static func makeMachine(in directory: String) -> OperationJournal { OperationJournal() }

  static func write(_ entry: Entry, key: String?, at server: RaftServer<Self>) async throws -> Int?
  {
    do { return try await server.write(Append(entry: entry), key: key) } catch is Rejection {
      return nil
    }
  }

  static func write(_ entry: Entry, under lock: HeldLock<Self>) async throws {
    _ = try await lock.write(Append(entry: entry))
  }

  static func contents(at server: RaftServer<Self>) async throws -> Contents {
    try await server.read { journal in
      Contents(lines: journal.lines.map(\.value), extras: journal.details.map(\.description))
    }
  }
}
#endif
