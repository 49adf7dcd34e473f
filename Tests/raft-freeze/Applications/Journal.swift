#if !BEFORE_0_3
import RaftService

/// An application whose state is a list of lines that only grows.
///
/// Such a state shows each write that is lost, repeated or reordered. There is one journal for each
/// way to write an application, so that the same history and the same checks serve them all.
protocol Journal: Sendable {
  associatedtype Machine: StateMachine

  static func makeMachine(in directory: String) -> Machine

  /// Returns the number of the entry's line, or `nil` if the entry has failed on purpose.
  @discardableResult
  static func write(_ entry: Entry, key: String?, at server: RaftServer<Machine>) async throws
    -> Int?

  static func write(_ entry: Entry, under lock: HeldLock<Machine>) async throws

  /// Reads this server's own state, once that has all acknowledged writes.
  static func contents(at server: RaftServer<Machine>) async throws -> Contents
}
#endif
