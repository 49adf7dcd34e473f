import RaftCommandLine
import RaftPlatform

/// Lines on their way to a file, or to standard output, many at a time.
final class OutputFile {
  private let file: FileStream
  private let isOwn: Bool
  /// The system's number for why a line was not written.
  private var failure: Int32?

  /// The file at this path, in the place of one that is there; standard output without a path.
  ///
  /// `nil` if the file cannot be written.
  init?(_ path: String?) {
    guard let path else {
      self.file = fdopen(dup(STDOUT_FILENO), "w")
      self.isOwn = false
      return
    }
    guard let file = fopen(path, "w") else { return nil }
    self.file = file
    self.isOwn = true
  }

  /// Adds a line.
  func write(_ line: String) {
    var line = line + "\n"
    let isWritten = line.withUTF8 { fwrite($0.baseAddress, 1, $0.count, self.file) == $0.count }
    if !isWritten { self.failure = self.failure ?? errno }
  }

  /// Writes the rest out; `false` if a file did not take all lines.
  func close() -> Bool {
    if fclose(self.file) != 0 { self.failure = self.failure ?? errno }
    guard let failure else { return true }
    if !self.isOwn { Output.end(because: failure) }
    return !self.isOwn
  }
}
