import RaftConcurrency

/// How far the filling of a group has got, over all attempts.
///
/// A large backup takes longer than any limit for retries, so a failure must neither waste what was sent nor
/// count against later failures. A retry therefore resumes at ``offset``, and each step forward renews the limit.
///
/// The retries still end: within one sending of the file, the offset only grows and the wait has a deadline, and
/// only the first few sendings count as steps forward.
struct FillProgress {
  private static let sendingsMax: Int = 3

  /// Where the next attempt begins to send.
  private(set) var offset: Int = 0
  /// Whether the server's file is from several attempts; a crash between them may have lost pieces.
  private(set) var isResumed: Bool = false
  /// When the wait for the group's majority ends; `nil` before it has begun.
  var deadline: Deadline?
  private var sendingCount: Int = 0
  private var hasAdvanced: Bool = false

  mutating func noteAttempt() {
    if self.offset > 0 { self.isResumed = true }
  }

  mutating func noteStored(_ bytes: Range<Int>) {
    if bytes.lowerBound == 0 {
      self.startOver()
      self.sendingCount += 1
    }
    self.offset = bytes.upperBound
    self.noteAdvance()
  }

  /// The server deletes the file after each try to restore it; its response to the first piece says if it needs one.
  mutating func noteSent() { self.offset = 0 }

  mutating func noteAdvance() {
    if self.sendingCount <= Self.sendingsMax { self.hasAdvanced = true }
  }

  /// Returns whether there was a step forward since the last call.
  mutating func takeAdvance() -> Bool {
    defer { self.hasAdvanced = false }
    return self.hasAdvanced
  }

  /// Forgets what the server has.
  mutating func startOver() {
    self.offset = 0
    self.isResumed = false
    self.deadline = nil
  }
}
