import RaftCommandLine

/// Something that a process holds, and that must not grow with its age.
enum Resource: String, CaseIterable, Sendable {
  /// The bytes that the allocator has handed out.
  case heap
  /// The most bytes that a thread has ever used of its stack.
  case stack
  case descriptors
  case threads
  /// The files and directories in the data directory.
  case files
  /// Their bytes, without SQLite's write-ahead logs.
  case disk
  /// The files and directories of the backups and of the archived log.
  case backupFiles = "backup files"
  /// The bytes of one scrape.
  case metrics

  /// How much it may rise after the warm-up, if it is usually at this level.
  ///
  /// The allowance does not depend on the length of the run, so a longer run finds smaller leaks.
  func allowance(at level: Double) -> Double { max(self.allowanceMin, level / 10) }

  /// What a healthy process varies by: connections to a peer that restarts, the files of a database
  /// that wakes, a pool's further threads, or a rare call that is deeper than all before it.
  private var allowanceMin: Double {
    switch self {
    case .heap: 1024 * 1024
    case .stack: 24 * 1024
    case .descriptors, .threads, .files, .backupFiles: 16
    case .disk: 2 * 1024 * 1024
    case .metrics: 1024
    }
  }

  /// The unit in which it is shown, and the size of that unit.
  var unit: (name: String, size: Double) {
    switch self {
    case .heap, .disk: (" MiB", 1024 * 1024)
    case .stack, .metrics: (" KiB", 1024)
    case .descriptors, .threads, .files, .backupFiles: ("", 1)
    }
  }

  /// An amount with its unit.
  func text(of amount: Double) -> String {
    (amount / self.unit.size).rounded(to: self.unit.size > 1 ? 2 : 1) + self.unit.name
  }
}
