package import Raft

/// A machine whose application can have declarations that compile, but have no effect.
package protocol CheckedMachine {
  /// Logs a warning for each of these; a server or a host calls it once, at its start.
  static func reportIneffectiveDeclarations(to logger: NodeLogger)
}
