import RaftConcurrency
import RaftFiles

/// A thread that reads the same bytes of a file over and over, until a read is rejected.
struct ReaderThread {
  private let progress: Monitor<(hasRead: Bool, rejection: FileError?)>
  private let thread: SystemThread

  init(_ file: any File, expecting bytes: [UInt8]) throws {
    let progress = Monitor<(hasRead: Bool, rejection: FileError?)>((false, nil))
    self.progress = progress
    self.thread = try SystemThread.start(named: "reader") {
      var isReading = true
      while isReading {
        do throws(FileError) {
          isReading = try file.read(upTo: bytes.count, at: 0) == bytes
        } catch {
          progress.withLock { $0.rejection = error }
          isReading = false
        }
        progress.withLock { $0.hasRead = true }
        progress.wake()
      }
    }
  }

  func waitForFirstRead() {
    _ = self.progress.wait { $0.hasRead ? true : nil }
  }

  /// Waits for the thread, and returns the rejection that ended it.
  func join() -> FileError? {
    self.thread.join()
    return self.progress.withLock { $0.rejection }
  }
}
