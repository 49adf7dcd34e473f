import RaftPlatform

/// The wall-clock time, which may jump; used only for the times of readings.
enum WallClock {
  /// Milliseconds since 1970.
  static var now: Int64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return Int64(time.tv_sec) * 1000 + Int64(time.tv_nsec) / 1_000_000 + InjectedFaults.clockShift
  }
}

/// A clock that only moves forward, also while the process is suspended.
enum SteadyClock {
  /// The time since some instant before the process started.
  static var now: Duration { .nanoseconds(raft_boot_time()) }
}
