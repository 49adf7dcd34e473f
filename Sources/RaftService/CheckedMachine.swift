package import Raft

/// A state machine that can detect declarations of its application that compile, but have no
/// effect.
package protocol CheckedMachine {
  /// Logs a warning for each such declaration; a server or a host calls it once, when it starts.
  static func reportIneffectiveDeclarations(to logger: NodeLogger)
}
