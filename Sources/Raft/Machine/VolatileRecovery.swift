import RaftConcurrency

/// Lets a wrapper that supports only machines in memory reject one with a database, even an empty
/// one.
///
/// An empty database returns `nil` from `recover()`, like a machine in memory. It differs in that
/// it implements the method, and returns a position once its node has applied commands.
package enum VolatileRecovery {
  private static let isDefault = TaskLocal<Guarded<Bool>?>(wrappedValue: nil)
  /// Set by a starting node, to collect an error that stops it only if its log is empty.
  static let startupError = TaskLocal<Guarded<(any Error)?>?>(wrappedValue: nil)

  /// Notes that the default of `recover()` runs.
  package static func noteDefault() { self.isDefault.get()?.withLock { $0 = true } }

  /// Recovers the machine, and says whether the default of `recover()` ran.
  static func recover(_ machine: inout some StateMachine) async throws -> (LogID?, isDefault: Bool)
  {
    let isDefault = Guarded(false)
    let position = try await self.isDefault.withValue(isDefault) { try await machine.recover() }
    return (position, isDefault.withLock { $0 })
  }

  /// Recovers the machine, and fails with the error if it seems to have a database.
  package static func require(of machine: inout some StateMachine, else error: any Error)
    async throws
  {
    let (position, isDefault) = try await self.recover(&machine)
    guard position == nil else { throw error }
    guard !isDefault else { return }
    guard let objection = self.startupError.get() else { throw error }
    objection.withLock { $0 = error }
  }
}
