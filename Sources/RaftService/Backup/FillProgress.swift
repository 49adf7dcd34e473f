import RaftConcurrency

/// The progress of sending a backup to a group and restoring it there, across all attempts.
///
/// A large backup takes longer than any reasonable retry limit. A retry therefore resumes at
/// ``offset`` instead of starting over, and any progress restarts the retry limit.
///
/// Retries still terminate. Within one transfer of the file, the offset only grows and the wait for
/// the group has a deadline. Only the first few transfers count as progress.
struct FillProgress {
  /// The number of transfers from offset 0 that count as progress.
  private static let sendingsMax: Int = 3

  /// The offset in the file at which the next attempt resumes.
  private(set) var offset: Int = 0
  /// Whether the server's copy was sent in several attempts, between which a crash may have lost
  /// pieces.
  private(set) var isResumed: Bool = false
  /// When the wait for the group's majority ends; `nil` before it has begun.
  var deadline: Deadline?
  private var sendingCount: Int = 0
  private var hasAdvanced: Bool = false

  /// Records the start of an attempt.
  mutating func noteAttempt() {
    if self.offset > 0 { self.isResumed = true }
  }

  /// Records that the server has stored a piece of the file.
  mutating func noteStored(_ bytes: Range<Int>) {
    if bytes.lowerBound == 0 {
      self.startOver()
      self.sendingCount += 1
    }
    self.offset = bytes.upperBound
    self.noteAdvance()
  }

  /// Records the end of a transfer, so that the next attempt starts at offset 0.
  ///
  /// The server deletes the file after each attempt to restore it. Its response to the first piece
  /// shows whether it needs the file again.
  mutating func noteSent() { self.offset = 0 }

  /// Records progress, unless the file has been sent too often.
  mutating func noteAdvance() {
    if self.sendingCount <= Self.sendingsMax { self.hasAdvanced = true }
  }

  /// Returns whether there was progress since the last call.
  mutating func takeAdvance() -> Bool {
    defer { self.hasAdvanced = false }
    return self.hasAdvanced
  }

  /// Forgets what was sent, so that the next attempt transfers the whole file.
  mutating func startOver() {
    self.offset = 0
    self.isResumed = false
    self.deadline = nil
  }
}
