internal import Raft
internal import RaftConcurrency
internal import RaftFiles

/// Whether the snapshots of a directory are restored when they are read, and who is told.
///
/// Some files are corrected before the node that reports corrections exists.
final class Corrections: Sendable {
  private struct State {
    var areAllowed: Bool
    var report: (@Sendable (StorageError) -> Void)?
    var unreported: [StorageError] = []
  }

  private let fileSystem: any FileSystem
  private let state: Guarded<State>

  init(on fileSystem: any FileSystem, areAllowed: Bool) {
    (self.fileSystem, self.state) = (fileSystem, Guarded(State(areAllowed: areAllowed)))
  }

  func allow(reportingTo report: @escaping @Sendable (StorageError) -> Void) {
    let former = self.state.withLock {
      exchange(&$0, with: State(areAllowed: true, report: report))
    }
    for error in former.unreported { report(error) }
  }

  func note(_ error: StorageError) {
    let report = self.state.withLock { state in
      if state.report == nil { state.unreported = state.unreported.suffix(15) + [error] }
      return state.report
    }
    report?(error)
  }

  /// `nil` unless corrections are allowed.
  func restorer(of path: String) -> BlockRestorer? {
    guard self.state.withLock({ $0.areAllowed }) else { return nil }
    return BlockRestorer(path: path, fileSystem: self.fileSystem) { self.note($0) }
  }
}
