/// The exit statuses of the programs; their help texts document them.
package enum ExitCode: Int32, Sendable {
  /// Success.
  case done = 0
  /// Failure; standard error has the reason and the remedy.
  case failed = 1
  /// An argument cannot be used: an address, a port, a directory or a file.
  case unusable = 2
  /// The requested thing does not exist, or differs from what was expected.
  case noMatch = 3
  /// The connection or the leader was lost: the command may or may not have taken effect.
  case outcomeUnknown = 4
  /// The command line cannot be understood.
  case usage = 64
  /// Ended by Ctrl-C.
  case interrupted = 130
  /// Ended by SIGTERM.
  case terminated = 143
}

/// A command that ended without success: a message for people, and the exit status.
package struct Failure: Error, CustomStringConvertible {
  /// The exit status.
  package let code: ExitCode
  /// The problem and the remedy.
  package let message: String

  /// Creates a failure.
  package init(_ code: ExitCode, _ message: String) {
    self.code = code
    self.message = message
  }

  /// The failure with which a program ends after this error.
  package init(_ error: any Error) {
    self = error as? Failure ?? Failure((error as? any ExitCodeError)?.code ?? .failed, "\(error)")
  }

  /// The message.
  package var description: String { self.message }
}

/// An error that determines the exit status of the program.
package protocol ExitCodeError: Error {
  /// The exit status.
  var code: ExitCode { get }
}

/// The result of an operation, for callers that must clean up before they throw.
package func outcome<Value>(of operation: () async throws -> Value) async -> Result<Value, Failure>
{
  do {
    return .success(try await operation())
  } catch {
    return .failure(Failure(error))
  }
}
