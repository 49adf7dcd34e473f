/// Connects a node with its peers.
public protocol Transport: Sendable {
  /// Returns a connection to this member, as the membership describes it now.
  ///
  /// The node's core calls this, so it must return at once. Connect when the first message is sent,
  /// and again after the connection broke.
  func connection(to member: Member) -> any PeerConnection

  /// The longest command that the transport can carry, in bytes; `nil`, the default, for any.
  ///
  /// The node rejects longer ones with ``WriteError/tooLarge(bytes:limit:)``: in the log, they
  /// would block replication.
  var commandBytesMax: Int? { get }
}

extension Transport {
  /// No limit.
  public var commandBytesMax: Int? { nil }
}

/// A connection from one node to one peer.
///
/// Calls may run at the same time. Each must end within its timeout, with a response or with a
/// ``TransportError`` that says whether the peer may have received the request: see
/// `docs/advanced/transports.md`.
public protocol PeerConnection: Sendable {
  /// Sends an append and waits for the response.
  ///
  /// Each node has one append with entries in flight at a time, and sends heartbeats beside it. The nodes
  /// of a host share a connection.
  ///
  /// - Throws: ``TransportError``.
  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse

  /// Asks for a vote.
  ///
  /// - Throws: ``TransportError``.
  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse

  /// Asks in a pre-vote whether the peer would vote for this node; it changes nothing there.
  ///
  /// - Throws: ``TransportError``. A transport without this message throws
  ///   ``TransportError/unsupported(_:)``, as the default implementation does. That counts as
  ///   consent, so that the vote request decides.
  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse

  /// Sends a whole snapshot and waits until it is installed and durable.
  ///
  /// - Throws: ``TransportError``.
  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse

  /// Asks the peer to take over the leadership.
  ///
  /// - Throws: ``TransportError``.
  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse

  /// Requests the read index for a linearizable read from the peer, which this node believes to be
  /// the leader.
  ///
  /// - Throws: ``TransportError``. A transport without this message throws
  ///   ``TransportError/unsupported(_:)``, as the default implementation does. Then the node leaves
  ///   such reads to the leader.
  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse

  /// Closes the connection; calls in flight end with an error.
  ///
  /// The node's core calls this, so it must return without waiting for them.
  func close()
}

extension PeerConnection {
  /// Reports that this transport has no pre-votes.
  ///
  /// - Throws: ``TransportError/unsupported(_:)``.
  public func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    throw .unsupported("pre-votes")
  }

  /// Reports that this transport does not carry reads of followers.
  ///
  /// - Throws: ``TransportError/unsupported(_:)``.
  public func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    throw .unsupported("reads of followers")
  }
}

/// A connection that accepts appends without waiting for earlier responses.
///
/// The core then sends each append as soon as the protocol allows it, and without starting a task.
public protocol AppendStreaming: PeerConnection {
  /// Sends an append; the response, or the failure, goes to `reply`, exactly once.
  ///
  /// Appends must arrive in the order of the calls. The call must return quickly, and may call
  /// `reply` before it returns only if the response is available at once.
  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply)
}

/// Receives the response to a streamed append.
public struct AppendReply: Sendable {
  /// The core that sent the append; storing it avoids allocating a closure for each reply.
  private let core: RaftCore?
  private var sent: SentRequest?
  /// The closure of any other reply.
  private let report: (@Sendable (Result<AppendResponse, TransportError>) -> Void)?

  init(to core: RaftCore, _ sent: SentRequest) {
    self.core = core
    self.sent = sent
    self.report = nil
  }

  /// The reply to a commit notice, whose response nobody reads.
  static var unwanted: AppendReply { AppendReply() }

  private init() { (self.core, self.sent, self.report) = (nil, nil, nil) }

  /// Whether the peer has to respond.
  package var isWanted: Bool { self.core != nil || self.report != nil }

  /// Makes a reply that calls this closure.
  ///
  /// The library makes its own replies; use this initializer in tests of transports.
  public init(report: @escaping @Sendable (Result<AppendResponse, TransportError>) -> Void) {
    self.core = nil
    self.sent = nil
    self.report = report
  }

  /// The same reply for a connection that sends the next append only after this one's response.
  package var withoutOverlap: AppendReply {
    var reply = self
    reply.sent?.overlaps = false
    return reply
  }

  /// Reports the peer's response, or why there is none.
  ///
  /// May be called from any thread, exactly once.
  public func callAsFunction(_ result: Result<AppendResponse, TransportError>) {
    if let core = self.core, let sent = self.sent {
      core.receive(result, to: sent)
    } else {
      self.report?(result)
    }
  }
}
