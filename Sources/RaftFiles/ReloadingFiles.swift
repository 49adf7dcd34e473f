import RaftConcurrency
import RaftPlatform

/// A value that is read from files, and read again when they were replaced.
///
/// Looks at the files when the value is asked for, at most once a second. If what is there cannot be
/// used, the earlier value stays, and the files are read again each time: the problem may pass.
package final class ReloadingFiles<Value: Sendable, Problem: Error>: Sendable {
  private struct State {
    var value: Value
    var stamps: [Stamp]
    var nextLook: ContinuousClock.Instant
    /// Why the present files are not in use.
    var problem: String?
  }

  /// What changes when a file is replaced, or a link on the way to it.
  private struct Stamp: Equatable {
    var device: UInt64 = 0
    var number: UInt64 = 0
    var size: Int64 = 0
    var seconds = 0
    var nanoseconds = 0
  }

  private let paths: [String]
  private let read: @Sendable (Value?) throws(Problem) -> Value
  private let report: @Sendable (_ isInUse: Bool, String) -> Void
  private let state: Guarded<State>

  private static var pause: Duration { .seconds(1) }

  /// Reads the value for the first time.
  ///
  /// - Parameters:
  ///   - paths: The files that the value depends on; they may be missing.
  ///   - report: Called once when a new value is used, or cannot be.
  ///   - read: Reads the value, given the one that it would replace.
  package init(
    _ paths: [String], report: @escaping @Sendable (_ isInUse: Bool, String) -> Void,
    read: @escaping @Sendable (Value?) throws(Problem) -> Value
  ) throws(Problem) {
    self.paths = paths
    self.read = read
    self.report = report
    // Before the value: what is replaced meanwhile is read again.
    let stamps = Self.stamps(of: paths)
    self.state = Guarded(
      State(value: try read(nil), stamps: stamps, nextLook: ContinuousClock.now + Self.pause))
  }

  /// The newest value that can be used.
  package var value: Value {
    let (value, news) = self.state.withLock { state -> (Value, (Bool, String)?) in
      let now = ContinuousClock.now
      guard now >= state.nextLook else { return (state.value, nil) }
      state.nextLook = now + Self.pause
      let stamps = Self.stamps(of: self.paths)
      let isChanged = stamps != state.stamps
      guard isChanged || state.problem != nil else { return (state.value, nil) }
      state.stamps = stamps
      do throws(Problem) {
        state.value = try self.read(state.value)
        state.problem = nil
        return (state.value, (true, "new files are in use: \(self.paths.joined(separator: ", "))"))
      } catch {
        let isNews = exchange(&state.problem, with: "\(error)") != "\(error)" || isChanged
        return (state.value, isNews ? (false, "the earlier files stay in use: \(error)") : nil)
      }
    }
    if let (isInUse, text) = news { self.report(isInUse, text) }
    return value
  }

  /// Whether the files were rejected when they were last read.
  package var isRejected: Bool { self.state.withLock { $0.problem != nil } }

  private static func stamps(of paths: [String]) -> [Stamp] {
    paths.map { path in
      var status = stat()
      guard stat(path, &status) == 0 else { return Stamp() }
      let time = raft_modification_time(&status)
      return Stamp(
        device: UInt64(truncatingIfNeeded: status.st_dev), number: UInt64(status.st_ino),
        size: Int64(status.st_size), seconds: Int(time.tv_sec), nanoseconds: Int(time.tv_nsec))
    }
  }
}
