import RaftService

/// The journal as a `Codable` state machine in memory.
struct CommandJournal: SynchronousStateMachine, Codable {
  static let version: Int = 2

  var lines: [Line] = []
  var details: [Details] = []

  mutating func apply(_ entry: Entry, in context: ApplyContext) -> Int? {
    self.lines.append(Line(of: entry, in: context))
    if case .note(let details?) = entry.purpose { self.details.append(details) }
    return entry.fails ? nil : self.lines.count
  }

  var contents: Contents { Contents(lines: self.lines, extras: self.details.map(\.description)) }
}

#if !BEFORE_0_3
extension CommandJournal: Journal {
  static func makeMachine(in directory: String) -> CommandJournal { CommandJournal() }

  static func write(_ entry: Entry, key: String?, at server: RaftServer<Self>) async throws -> Int?
  {
    try await server.write(entry, key: key)
  }

  static func write(_ entry: Entry, under lock: HeldLock<Self>) async throws {
    _ = try await lock.write(entry)
  }

  static func contents(at server: RaftServer<Self>) async throws -> Contents {
    try await server.read { $0.contents }
  }
}
#endif
