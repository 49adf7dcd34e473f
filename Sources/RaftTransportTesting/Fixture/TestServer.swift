internal import Raft
internal import RaftConcurrency
internal import RaftMemoryStore
internal import RaftStoreTesting

/// A server that hands its messages to the case.
final class TestServer: Sendable {
  let id: NodeID
  let endpoint: TransportDoor
  private let arrivals: Inbox<ReceivedMessage>
  /// The peers of which a connection has ended.
  let ended: Inbox<NodeID>
  /// All messages so far, to respond to them at the end; `nil` when the server stops.
  private let known: Guarded<[ReceivedMessage]?>
  private let task: Task<Void, Never>
  private let timeout: Duration

  /// Opens a server; its node sends no responses by itself.
  init(
    _ id: NodeID, waitingAtMost timeout: Duration,
    opening open: (RaftNode<NoOpMachine>) async throws -> TransportDoor
  ) async throws {
    let node = try RaftNode.idle(id)
    let arrivals = Inbox<ReceivedMessage>()
    let ended = Inbox<NodeID>()
    let known = Guarded<[ReceivedMessage]?>([])
    self.id = id
    self.arrivals = arrivals
    self.ended = ended
    self.known = known
    self.timeout = timeout
    self.task = node.forwardMessages { message in
      if case .connectionEnded(let peer) = message { ended.add(peer) }
      guard let arrival = ReceivedMessage(message) else { return }
      guard known.withLock({ $0?.append(arrival) }) != nil else {
        return arrival.fail(Self.stopped)
      }
      arrivals.add(arrival)
    }
    do {
      self.endpoint = try await open(node)
    } catch {
      self.task.cancel()
      throw error
    }
  }

  private static let stopped = RequestError.stopped(.shutdown)

  var member: Member { Member(id: self.id, address: self.endpoint.address) }

  /// How many messages nobody has taken.
  var arrivalCount: Int { self.arrivals.count }

  /// Makes a connection from this server to another.
  func connection(to other: TestServer) -> any PeerConnection {
    self.endpoint.transport.connection(to: other.member)
  }

  /// Takes the message of this call; throws a deviation if it does not arrive.
  func next<Response>(of call: Call<Response>) async throws -> ReceivedMessage {
    let end = ContinuousClock.now + self.timeout
    while ContinuousClock.now < end {
      if let arrival = await self.arrivals.next(within: .milliseconds(20)) { return arrival }
      // The message may have arrived just before the call ended.
      if call.hasEnded, self.arrivals.count == 0 {
        throw ExpectationFailure(
          expected: "\(call.name) arrives at the peer", found: try await call.outcome())
      }
    }
    throw ExpectationFailure(expected: "\(call.name) arrives at the peer", found: "nothing arrives")
  }

  /// Takes the next message; throws a deviation if none arrives.
  func next(_ expected: String) async throws -> ReceivedMessage {
    guard let arrival = await self.arrivals.next(within: self.timeout) else {
      throw ExpectationFailure(
        expected: "\(expected) arrives at the peer", found: "nothing arrives")
    }
    return arrival
  }

  /// Takes the next message; `nil` if none arrives within this pause.
  func next(after pause: Duration) async -> ReceivedMessage? {
    await self.arrivals.next(within: pause)
  }

  /// Responds to each message that arrives, until the returned task is cancelled.
  func respondToAll(_ response: @escaping @Sendable (ReceivedMessage) -> Void) -> Task<Void, Never>
  {
    Task {
      while !Task.isCancelled {
        guard let arrival = await self.arrivals.next(within: .milliseconds(100)) else { continue }
        response(arrival)
      }
    }
  }

  /// Closes the endpoint, and fails pending messages as a stopping node does.
  func stop() async {
    for arrival in self.known.withLock({ $0.take() }) ?? [] { arrival.fail(Self.stopped) }
    await self.endpoint.close()
    self.task.cancel()
    await self.task.value
  }
}

extension RaftNode<NoOpMachine> {
  /// A node that is never run.
  static func idle(_ id: NodeID) throws -> Self {
    try Self(
      id: id, machine: NoOpMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(), transport: NoTransport(), seed: id.rawValue)
  }
}

/// The machine of nodes that apply nothing.
struct NoOpMachine: StateMachine {
  func apply(_ command: [UInt8], in context: ApplyContext) {}
  func freeze() -> any FrozenState { Nothing() }
  func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) {}

  private struct Nothing: FrozenState {
    func write(to sink: SnapshotSink) {}
  }
}

/// The transport of nodes that send nothing.
private struct NoTransport: Transport {
  func connection(to member: Member) -> any PeerConnection {
    preconditionFailure("the node of a case does not run")
  }
}
