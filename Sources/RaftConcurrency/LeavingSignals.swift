import RaftPlatform

/// Runs the body so that threads it starts leave signals sent to the process to other threads.
///
/// Signals that a thread causes itself are not blocked: otherwise a crash would end the process
/// without reaching the handler that prints a backtrace. Neither is `SIGPROF`, with which that handler
/// suspends the other threads. They would otherwise go on sending heartbeats while the backtrace is
/// prepared, and a dying leader would keep its successor from being elected.
package func withSignalsBlocked<Value, Failure: Error>(
  _ body: () throws(Failure) -> Value
) throws(Failure) -> Value {
  var signals = sigset_t()
  var before = sigset_t()
  sigfillset(&signals)
  for unblocked in [SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF] {
    sigdelset(&signals, unblocked)
  }
  pthread_sigmask(SIG_SETMASK, &signals, &before)
  defer { pthread_sigmask(SIG_SETMASK, &before, nil) }
  return try body()
}
