import RaftCommandLine
import RaftPlatform

/// Where an exported table goes: standard output, or a file that is there once it is complete.
final class TableSink {
  private let path: String?
  /// The file that is written, and renamed at the end.
  private let part: String
  private var file: FileStream?

  /// Opens the file.
  ///
  /// - Parameter path: Its path; `nil` for standard output.
  init(_ path: String?) throws(Failure) {
    self.path = path
    guard let path else {
      self.part = ""
      return
    }
    // A device or a pipe cannot be replaced.
    var status = stat()
    let isSpecial = stat(path, &status) == 0 && status.st_mode & S_IFMT != S_IFREG
    self.part = isSpecial ? path : path + ".part"
    self.file = fopen(self.part, "w")
    guard self.file != nil else { throw self.failure }
  }

  deinit {
    guard let file = self.file else { return }
    fclose(file)
    if self.part != self.path { unlink(self.part) }
  }

  /// Whether nobody reads standard output any more.
  var isClosed: Bool { self.path == nil && Output.isClosed }

  func write(_ text: String) throws(Failure) {
    guard let file = self.file else {
      Output.write(text)
      return
    }
    var text = text
    let count = text.withUTF8 { fwrite($0.baseAddress, 1, $0.count, file) }
    guard count == text.utf8.count else { throw self.failure }
  }

  /// Gives the file its name, with a suffix if it is not to replace an earlier export.
  ///
  /// - Returns: The name; `nil` for standard output.
  func finish(suffix: String) throws(Failure) -> String? {
    guard let file = self.file, var path = self.path else { return nil }
    if self.part != path { path += suffix }
    guard fflush(file) == 0, self.part == path || rename(self.part, path) == 0 else {
      throw self.failure
    }
    self.file = nil
    fclose(file)
    return path
  }

  private var failure: Failure {
    Failure(.unusable, "\(self.part) cannot be written: \(systemMessage(errno))")
  }
}
