import RaftPlatform
import Synchronization

/// Writes to standard output, standard error and files.
package enum Output {
  private static let hasEnded = Atomic(false)
  private static let writesToTerminal: Bool = isatty(STDOUT_FILENO) == 1

  /// Whether standard output can no longer be written: the disk is full, or the reader has ended.
  ///
  /// A program with much output can then stop.
  package static var isClosed: Bool { self.hasEnded.load(ordering: .relaxed) }

  /// Writes to standard output.
  ///
  /// If that fails, the process reports it and exits with ``ExitCode/failed``, whatever the result
  /// of its work. It is no failure if the reader has ended, such as `head`.
  ///
  /// A terminal gets control characters as escapes; a pipe or a file gets the text unchanged.
  package static func write(_ text: String) {
    let text: String = Self.writesToTerminal ? text.withoutTerminalControls : text
    guard let reason = Self.write(text, to: STDOUT_FILENO) else { return }
    self.end(because: reason)
  }

  /// Writes bytes to standard output; a reader that has ended is a failure, since it lacks them.
  package static func write(bytes: [UInt8]) throws(Failure) {
    guard let reason = bytes.withUnsafeBytes({ Self.write($0, to: STDOUT_FILENO) }) else { return }
    throw Failure(.failed, "standard output cannot be written: \(systemMessage(reason))")
  }

  /// Notes that standard output can no longer be written.
  ///
  /// - Parameter reason: The system's error number.
  package static func end(because reason: Int32) {
    guard !Self.hasEnded.exchange(true, ordering: .relaxed), reason != EPIPE else { return }
    Self.writeError("standard output cannot be written: \(systemMessage(reason))\n")
    atexit { _exit(ExitCode.failed.rawValue) }
  }

  /// Writes to standard error.
  package static func writeError(_ text: String) { _ = Self.write(text, to: STDERR_FILENO) }

  /// Whether standard error is a terminal.
  package static var isTerminal: Bool { isatty(STDERR_FILENO) == 1 }

  /// Writes a file, replacing an existing one; `false` if that failed.
  package static func write(_ text: String, toFile path: String) -> Bool {
    guard let file = fopen(path, "w") else { return false }
    var text = text
    let isWritten = text.withUTF8 { fwrite($0.baseAddress, 1, $0.count, file) == $0.count }
    return fclose(file) == 0 && isWritten
  }

  /// Writes the text; returns the system's error number if that fails.
  private static func write(_ text: String, to descriptor: Int32) -> Int32? {
    var text = text
    return text.withUTF8 { Self.write(UnsafeRawBufferPointer($0), to: descriptor) }
  }

  private static func write(_ bytes: UnsafeRawBufferPointer, to descriptor: Int32) -> Int32? {
    var rest = bytes
    while !rest.isEmpty {
      let count = RaftPlatform.write(descriptor, rest.baseAddress, rest.count)
      guard count > 0 || errno == EINTR else { return errno }
      rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(max(count, 0)))
    }
    return nil
  }
}
