package import Raft
import RaftConcurrency

/// Sends the short batches that the groups of a host have for one server in one call.
///
/// That call is only a first attempt. A batch without a reply is sent again in a call of its own, and the
/// leader's ``BatchLedger`` drops it if it is a repetition.
package final class SharedForwarding: Sendable {
  /// The reply to a batch, or the reason why the whole call has none.
  typealias Outcome = Result<ForwardedBatch.Reply, TransportError>

  struct Batch: Sendable {
    let leader: Member
    let part: SharedParts.Part
    /// Gets `nil` if the batch was not sent.
    let finish: @Sendable (Outcome?) -> Void
  }

  private struct State {
    /// Each returns the batch that is due in its group.
    var sources: [@Sendable () -> Batch?] = []
    /// The servers of an older release, and when to try them again.
    var lacking: [NodeID: Instant] = [:]
  }

  static let batchBytesMax = 4 << 10
  /// How long the first reply waits for the others, so that a slow group does not hold it back.
  private static let replyDelayMax = Duration.milliseconds(10)

  let migrations = MigrationTurns()
  /// `nil` under a virtual clock, where commands take no time.
  let timerTurns: TimerTurns?
  private let caller: any ServiceCaller
  private let clock: any NodeClock
  private let executor: (any TaskExecutor)?
  private let timeout: Duration
  private let state = Guarded(State())

  package init(
    caller: any ServiceCaller, clock: any NodeClock, on executor: (any TaskExecutor)?,
    timeout: Duration
  ) {
    (self.caller, self.clock, self.executor, self.timeout) = (caller, clock, executor, timeout)
    self.timerTurns = clock is SystemClock ? TimerTurns() : nil
  }

  // MARK: Sending

  /// Takes a group's batch together with those that become due until a task runs.
  func add(_ source: @escaping @Sendable () -> Batch?) {
    let isFirst = self.state.withLock { state in
      state.sources.append(source)
      return state.sources.count == 1
    }
    if isFirst { Task.detached(executorPreference: self.executor) { self.flush() } }
  }

  private func flush() {
    let (sources, lacking) = self.state.withLock { (exchange(&$0.sources, with: []), $0.lacking) }
    var calls: [[Batch]] = []
    for batch in sources.lazy.compactMap({ $0() }) {
      if let until = lacking[batch.leader.id], self.clock.now() < until {
        batch.finish(nil)
      } else if let index = calls.lastIndex(where: { $0[0].leader.id == batch.leader.id }),
        calls[index].count < SharedParts.countMax
      {
        calls[index].append(batch)
      } else {
        calls.append([batch])
      }
    }
    for call in calls {
      guard call.count > 1 else {
        call[0].finish(nil)
        continue
      }
      Task.detached(executorPreference: self.executor) { await self.send(call) }
    }
  }

  private func send(_ batches: [Batch]) async {
    let leader = batches[0].leader
    do throws(TransportError) {
      let bytes = try await self.caller.call(
        Calls.writes, SharedParts(batches.map(\.part)).bytes, at: leader.address, member: leader.id,
        within: self.timeout)
      guard let replies = try? SharedParts(bytes).parts,
        replies.elementsEqual(batches, by: { $0.group == $1.part.group })
      else { throw .malformed("it is not a reply to the batches") }
      for (batch, reply) in zip(batches, replies) {
        batch.finish(.success(ForwardedBatch.Reply(reply.bytes)))
      }
    } catch {
      if case .unsupported = error {
        self.state.withLock { $0.lacking[leader.id] = self.clock.now() + .seconds(10) }
      }
      for batch in batches { batch.finish(.failure(error)) }
    }
  }

  // MARK: Receiving

  /// Handles each batch of a shared call as a call of its own to the table.
  package func respond(to request: ServiceRequest, by table: ServiceTable) async throws -> [UInt8] {
    let parts = try SharedParts(request.body).parts
    guard !parts.isEmpty else { return [] }
    let replies = Guarded(
      (parts: parts.map { SharedParts.Part(group: $0.group, bytes: []) }, count: 0))
    let done = Promise<Void>()
    for (index, part) in parts.enumerated() {
      Task.detached(executorPreference: self.executor) {
        var single = ServiceRequest(name: Calls.write, body: part.bytes, sender: request.sender)
        single.group = part.group
        let reply = try? await table.respond(to: single)
        let count = replies.withLock { replies in
          (replies.parts[index].bytes, replies.count) = (reply ?? [], replies.count + 1)
          return replies.count
        }
        if count == 1, parts.count > 1 { await self.clock.sleep(for: Self.replyDelayMax) }
        if count == 1 || count == parts.count { done.fulfill(()) }
      }
    }
    await done.wait()
    return SharedParts(replies.withLock { $0.parts }).bytes
  }
}

/// The body of a shared call or of its response: some bytes for each of several groups.
struct SharedParts: Hashable, Sendable {
  struct Part: Hashable, Sendable {
    let group: UInt64
    var bytes: [UInt8]
  }

  static let countMax = 128

  var parts: [Part] = []

  init(_ parts: [Part]) { self.parts = parts }

  init(_ bytes: [UInt8]) throws {
    var reader = PayloadReader(bytes)
    while !reader.isAtEnd {
      guard self.parts.count < Self.countMax else {
        throw ClusterError(.invalid, "a call has at most \(Self.countMax) batches")
      }
      try self.parts.append(
        Part(group: reader.read(), bytes: reader.read(count: Int(reader.read(UInt32.self)))))
    }
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter()
    for part in self.parts {
      writer.write(part.group)
      writer.write(UInt32(part.bytes.count))
      writer.write(part.bytes)
    }
    return writer.bytes
  }
}
