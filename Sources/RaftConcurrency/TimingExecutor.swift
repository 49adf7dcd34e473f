/// An executor with timers for its own tasks, so that waking a task needs no other thread.
package protocol TimingExecutor: TaskExecutor {
  /// Waits for this duration, rounded to milliseconds; returns early if the executor ends.
  func sleep(nanoseconds: Int64) async

  /// Runs a job soon; `false` if the executor has ended.
  func submit(_ job: @escaping @Sendable () -> Void) -> Bool

  /// Runs a job after this duration, unless the executor ends before.
  func run(after nanoseconds: Int64, _ job: @escaping @Sendable () -> Void)
}
