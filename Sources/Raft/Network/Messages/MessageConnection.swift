import RaftConcurrency

/// The connection of a ``MessageTransport`` to one member.
///
/// The application's exchange function may ignore its timeout and cancellation, but a node needs
/// every call to end. So the function runs in a task of its own, and the caller waits only for a
/// promise. That wait ends when the function returns, the timeout passes or ``close()`` is called,
/// whichever comes first.
final class MessageConnection: PeerConnection {
  private typealias Outcome = Promise<Result<TransportResponse.Content, TransportError>>

  private let member: Member
  private let payloadBytesMax: Int
  private let exchange: MessageTransport.Exchange
  /// The calls in flight; `nil` once the connection is closed.
  private let calls = Guarded<[ObjectIdentifier: Outcome]?>([:])

  init(to member: Member, payloadBytesMax: Int, over exchange: @escaping MessageTransport.Exchange)
  {
    self.member = member
    self.payloadBytesMax = payloadBytesMax
    self.exchange = exchange
  }

  func close() {
    for outcome in (self.calls.withLock { $0.take() } ?? [:]).values {
      outcome.fulfill(.failure(.connectionLost("this node closed the connection")))
    }
  }

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    // An encoded slice has a header of 48 bytes, and 4 bytes for each entry. The other 32 bytes
    // allow for the delimiters of its string.
    let byteCount: Int = request.entries.reduce(0) { $0 + 80 + 4 * $1.count + $1.byteCount }
    guard byteCount <= self.payloadBytesMax else {
      throw .tooLarge("\(byteCount) bytes of entries exceed the transport's messageBytesMax")
    }
    let content = TransportRequest.Content.append(request.header, request.entries)
    guard case .append(let response) = try await self.send(content, request.contact, within: limit)
    else { throw Self.unexpected }
    return response
  }

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    guard case .vote(let response) = try await self.send(.vote(request), contact, within: limit)
    else { throw Self.unexpected }
    return response
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    guard case .vote(let response) = try await self.send(.preVote(request), contact, within: limit)
    else { throw Self.unexpected }
    return response
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    guard
      case .transfer(let response) = try await self.send(.transfer(request), contact, within: limit)
    else { throw Self.unexpected }
    return response
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    guard
      case .readBarrier(let response) = try await self.send(
        .readBarrier(request), contact, within: limit)
    else { throw Self.unexpected }
    return response
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    let sender = SnapshotSender(at: SnapshotRateLimiter(bytesPerSecondMax: nil)) {
      self.calls.withLock { $0 == nil }
    }
    // Pieces fill half of a message. The other half is for the snapshot's metadata, which contains
    // the whole membership.
    return try await sender.send(request, inPiecesOf: self.payloadBytesMax / 2, until: .now + limit)
    {
      (piece, limit) async throws(TransportError) in
      guard
        case .snapshotPiece(let response) = try await self.send(
          .snapshotPiece(piece), request.contact, within: limit)
      else { throw Self.unexpected }
      return response
    }
  }

  private static let unexpected = TransportError.malformed("it belongs to another kind of request")

  /// Exchanges one message, and throws if the peer has rejected it.
  private func send(
    _ content: TransportRequest.Content, _ contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransportResponse.Content {
    let outcome = Outcome()
    let isOpen: Bool = self.calls.withLock { calls in
      calls?[ObjectIdentifier(outcome)] = outcome
      return calls != nil
    }
    guard isOpen else { throw .unreachable("this node closed the connection") }
    let request = TransportRequest(content, contact: contact)
    let task = Task(executorPreference: TaskThreads.work) { [exchange, member] in
      do {
        outcome.fulfill(.success(try await exchange(request, member, limit).content))
      } catch {
        outcome.fulfill(.failure(error as? TransportError ?? .connectionLost("\(error)")))
      }
    }
    let result = await outcome.value(within: limit, isForThread: true)
    task.cancel()
    self.calls.withLock { $0?[ObjectIdentifier(outcome)] = nil }
    guard let response = try result?.get() else {
      throw Task.isCancelled ? .connectionLost("the call was cancelled") : .timedOut
    }
    if case .failure(let rejection) = response { throw rejection }
    return response
  }
}
