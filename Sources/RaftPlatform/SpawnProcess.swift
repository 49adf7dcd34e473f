/// The error if a process cannot be started.
package struct SpawnError: Error {
  /// The system's error number.
  package let code: Int32

  /// Creates the error.
  package init(code: Int32) {
    self.code = code
  }
}

/// Starts a program as `raft_spawn` does, and returns its process ID.
///
/// - Parameters:
///   - words: The program, which is searched in `PATH`, and its arguments.
///   - environment: The entries of the form `NAME=value`, ending with `nil`.
///   - input: Its standard input if it has `errors`; `nil` for an empty one.
///   - output: Its standard output; `nil` discards that.
///   - errors: Its standard error. With `nil` it shares that, the terminal and signals with this process.
/// - Returns: The ID, which the caller must pass to `raft_reap`.
/// - Throws: ``SpawnError`` if the program is missing, or the system cannot start it.
package func spawnProcess(
  _ words: [String], environment: UnsafePointer<UnsafeMutablePointer<CChar>?>, input: Int32? = nil,
  output: Int32?,
  errors: Int32?
) throws(SpawnError) -> pid_t {
  var copies: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) }
  copies.append(nil)
  defer { for copy in copies { free(copy) } }
  var process: pid_t = 0
  let code: Int32 = raft_spawn(
    &process, copies, environment, input ?? -1, output ?? -1, errors ?? -1)
  guard code == 0 else { throw SpawnError(code: code) }
  return process
}
