import Raft

/// What a simulated crash leaves of unsynced changes.
///
/// Synced changes are always kept. A seed decides all random choices of a mode, so the same seed on
/// the same disk leaves the same bytes.
public enum CrashMode: Hashable, Sendable {
  /// Nothing: every unsynced write, size change and directory entry is lost.
  case dropUnsynced
  /// Each unsynced write is kept, lost, or cut at some byte, independently of the others. Of each
  /// directory's unsynced changes, the first ones are kept.
  case torn(seed: UInt64)
  /// Each 4 KiB page of each unsynced write is kept or lost independently, so the end of a write
  /// may exist without its beginning. Of each directory's unsynced changes, the first ones are
  /// kept.
  case scattered(seed: UInt64)
  /// Of each file's and each directory's unsynced changes, the first ones are kept, and some first
  /// bytes of the next write.
  case prefix(seed: UInt64)
  /// Each 512-byte sector of each unsynced write is kept, lost, or torn, with new bytes before old
  /// ones. Of each directory's unsynced changes, the first ones are kept.
  case sectors(seed: UInt64)
  /// Everything: the process ended, but the machine did not. The changes are still not durable.
  case keepAll

  var random: SeededGenerator {
    switch self {
    case .torn(let seed), .scattered(let seed), .prefix(let seed), .sectors(let seed):
      SeededGenerator(seed: seed)
    case .dropUnsynced, .keepAll: SeededGenerator(seed: 0)
    }
  }
}
