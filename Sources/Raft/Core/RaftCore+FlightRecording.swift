import RaftConcurrency
import RaftPlatform

extension RaftCore {
  /// The present content of the recording.
  func flightRecording() throws(FlightRecorderError) -> [UInt8] {
    guard self.configuration.flightRecords > 0 else { throw .switchedOff }
    guard let mapping = self.flight.withLock({ $0 }) else { throw .notStarted }
    return mapping.bytes(of: self.hosting?.group ?? 0)
  }

  /// Writes the recording to a file, which gets its name only when it is complete.
  func writeFlightRecording(to path: String) throws(FlightRecorderError) {
    let bytes = try self.flightRecording()
    if let own = self.configuration.flightRecording, Self.isSameFile(own, path) {
      throw .inUse(path: path)
    }
    let partial = "\(path).partial"
    let file = open(partial, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o640)
    guard file >= 0 else { throw Self.unwritable(path) }
    var isWritten = true
    bytes.withUnsafeBytes { bytes in
      var rest = bytes[...]
      while isWritten, !rest.isEmpty {
        let count = write(file, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count)
        if count > 0 {
          rest = rest.dropFirst(count)
        } else {
          isWritten = count < 0 && errno == EINTR
        }
      }
    }
    guard isWritten, close(file) == 0, rename(partial, path) == 0 else {
      let error = Self.unwritable(path)
      if !isWritten { close(file) }
      unlink(partial)
      throw error
    }
  }

  private static func unwritable(_ path: String) -> FlightRecorderError {
    .unwritable(path: path, reason: String(cString: strerror(errno)))
  }

  private static func isSameFile(_ one: String, _ other: String) -> Bool {
    var first = stat()
    var second = stat()
    return stat(one, &first) == 0 && stat(other, &second) == 0
      && first.st_dev == second.st_dev && first.st_ino == second.st_ino
  }

  /// Ends the process because of a violated invariant, and prints where the last steps are
  /// recorded.
  func halt(_ breach: InvariantViolation) -> Never {
    var text = "node \(self.id) broke an invariant: \(breach.evidence)"
    if self.configuration.flightRecords > 0 {
      if let path = self.configuration.flightRecording {
        text += "\nThe last steps are recorded: raft-sim replay \(path)"
      } else {
        let directory = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        let path = "\(directory)/raft-node-\(self.id)-\(getpid()).recording"
        do throws(FlightRecorderError) {
          try self.writeFlightRecording(to: path)
          text += "\nThe last steps are recorded: raft-sim replay \(path)"
        } catch {
          text += "\nThe last steps could not be saved: \(error)"
        }
      }
    }
    fatalError(text)
  }
}
