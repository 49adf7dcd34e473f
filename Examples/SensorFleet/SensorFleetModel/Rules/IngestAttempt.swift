/// One attempt to have readings stored by the owner of their shard.
///
/// A server that gets no response in time retries, while the first request may still be under way:
/// the network or a paused process can hold it up. If it were stored after a later attempt was
/// acknowledged, it would undo a correction that came in between.
///
/// So an owner rejects an attempt when it has seen a later one. And an attempt is good for one
/// tenure only, since owners do not know which requests others have seen.
package struct IngestAttempt: Equatable, Sendable {
  /// The owner's tenure.
  package let tenure: Epoch
  /// A random number that all attempts of one request have.
  package let request: UInt64
  /// Which attempt it is, from 1 on.
  package let number: Int

  /// Creates an attempt.
  package init(tenure: Epoch, request: UInt64, number: Int) {
    self.tenure = tenure
    self.request = request
    self.number = number
  }
}

extension IngestAttempt: LosslessStringConvertible {
  /// The three numbers, with `-` between them.
  package var description: String { "\(self.tenure)-\(self.request)-\(self.number)" }

  /// Reads a description.
  package init?(_ description: String) {
    let parts = description.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 3, let tenure = UInt64(parts[0]), let request = UInt64(parts[1]),
      let number = Int(parts[2]), number > 0
    else { return nil }
    self.init(tenure: Epoch(tenure), request: request, number: number)
  }
}

/// The requests of which an owner has seen more than the first attempt.
package struct RepeatedRequests: Equatable, Sendable {
  /// How long they are remembered at least: longer than a network holds anything up.
  package static let memory: Duration = .seconds(1200)

  /// The latest attempt of each request.
  private var newer: [UInt64: Int] = [:]
  private var older: [UInt64: Int] = [:]
  private var turnedAt: Duration = .zero

  /// Creates an empty memory.
  package init() {}

  /// Notes an attempt; returns `false` if a later one was there before.
  package mutating func take(_ attempt: IngestAttempt, at now: Duration) -> Bool {
    if now - self.turnedAt > Self.memory {
      (self.older, self.newer) = (self.newer, [:])
      self.turnedAt = now
    }
    let latest = max(self.newer[attempt.request] ?? 1, self.older[attempt.request] ?? 1)
    guard attempt.number >= latest else { return false }
    if attempt.number > 1 { self.newer[attempt.request] = attempt.number }
    return true
  }
}
