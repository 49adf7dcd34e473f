import Raft
import RaftConcurrency

/// Remembers a leader's replies to forwarded batches, so that a retry is not appended again.
///
/// Memory suffices, since a leadership ends with its process.
struct BatchLedger {
  private struct Origin {
    var oldest: UInt64 = 0
    var replies: [(number: UInt64, reply: Promise<ForwardedBatch.Reply>)] = []
  }

  private var leadership = Vote.initial.leader
  private var origins: [UInt64: Origin] = [:]

  /// Notes a batch for a leadership that this process has or had; `nil` if it is obsolete.
  mutating func note(_ batch: ForwardedBatch) -> (Promise<ForwardedBatch.Reply>, isNew: Bool)? {
    if batch.leadership > self.leadership {
      (self.leadership, self.origins) = (batch.leadership, [:])
    }
    var origin = self.origins[batch.origin] ?? Origin()
    guard batch.leadership == self.leadership, batch.number >= origin.oldest else { return nil }
    if let known = origin.replies.first(where: { $0.number == batch.number }) {
      return (known.reply, false)
    }
    let reply = Promise<ForwardedBatch.Reply>()
    origin.oldest = max(origin.oldest, batch.oldest)
    origin.replies.removeAll { $0.number < batch.oldest }
    origin.replies.append((batch.number, reply))
    self.origins[batch.origin] = origin
    return (reply, true)
  }
}
