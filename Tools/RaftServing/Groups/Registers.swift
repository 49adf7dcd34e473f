import Raft

/// The state of each group of a ``GroupServer``: texts with versions.
struct Registers: SynchronousStateMachine, Codable {
  struct Register: Codable, Sendable {
    let value: String
    /// How many commands the group had applied when it was written.
    let version: UInt64
  }

  /// Sets a key, if it has the expected version or none is expected.
  struct Command: Codable, Sendable {
    let key: String
    let value: String
    var expected: UInt64?
  }

  private(set) var values: [String: Register] = [:]
  private var count: UInt64 = 0

  /// Returns the new version, or `nil` if the key had another than expected.
  mutating func apply(_ command: Command, in context: ApplyContext) -> UInt64? {
    self.count += 1
    guard command.expected == nil || command.expected == self.values[command.key]?.version else {
      return nil
    }
    self.values[command.key] = Register(value: command.value, version: self.count)
    return self.count
  }
}
