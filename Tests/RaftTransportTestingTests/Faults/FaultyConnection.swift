import Raft
import RaftConcurrency

/// A connection that passes everything on, except for one fault.
final class FaultyConnection: AppendStreaming {
  struct Memory {
    /// Whether a call has failed.
    var hasFailed = false
    /// An append that waits for the next one.
    var held: (AppendRequest, AppendReply)?
    var streamCount = 0
    /// The first response to a vote request.
    var vote: VoteResponse?
    /// Ends when the last streamed append has its response.
    var lastAppend: Task<Void, Never>?
    var isClosed = false
    /// Whether a large message is under way.
    var isBusy = false
  }

  let base: any AppendStreaming
  let fault: Fault?
  let memory = Guarded(Memory())
  private let isUseless: Bool

  init(base: any AppendStreaming, fault: Fault?, isUseless: Bool) {
    self.base = base
    self.fault = fault
    self.isUseless = isUseless
  }

  func close() {
    if self.fault == .reusesAClosedConnection || self.fault == .endsNoCallsWhenItCloses { return }
    self.memory.withLock { $0.isClosed = true }
    self.base.close()
  }

  /// Makes a call, with the faults that all kinds of messages have in common.
  private func pass<Response: Sendable>(
    _ contact: Contact, within limit: Duration,
    _ call: (Contact, Duration) async throws(TransportError) -> Response
  ) async throws(TransportError) -> Response {
    if self.isUseless { throw .unreachable("no place is left") }
    if self.fault == .neverConnectsAgain || self.fault == .neverComesBackAfterACut,
      self.memory.withLock({ $0.hasFailed })
    {
      throw .unreachable("it broke")
    }
    var contact = contact
    if self.fault == .losesTheSendersIncarnation { contact.senderIncarnation = nil }
    do throws(TransportError) {
      return try await call(contact, self.fault == .ignoresTheTimeLimit ? .seconds(30) : limit)
    } catch {
      self.memory.withLock { $0.hasFailed = true }
      throw self.changed(error)
    }
  }

  private func changed(_ error: TransportError) -> TransportError {
    switch (self.fault, error) {
    case (.hidesWhyAMessageWasRejected, .refused(let rejection)): .remote("\(rejection)")
    case (.takesABusyNodeForUnreachable, .remote(let reason)): .unreachable(reason)
    case (.hidesTheReasonOfThePeer, .remote): .remote("it failed")
    case (.takesADownPeerForAnOldOne, .unreachable(let reason)): .unsupported(reason)
    case (.saysThatAnPendingMessageWasNotSent, .timedOut): .unreachable("no response came")
    case (.saysThatAReceivedMessageWasNotSent, .connectionLost(let reason)): .unreachable(reason)
    default: error
    }
  }

  /// Waits until no large message is under way, if that is the fault.
  private func waitInLine(within limit: Duration) async throws(TransportError) {
    let end = ContinuousClock.now + limit
    while self.memory.withLock({ $0.isBusy }) {
      guard ContinuousClock.now < end else { throw .timedOut }
      try? await ContinuousClock().sleep(for: .milliseconds(5))
    }
  }

  private func occupy(_ isBusy: Bool, if fault: Fault) {
    if self.fault == fault { self.memory.withLock { $0.isBusy = isBusy } }
  }

  // MARK: Appends

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    guard !self.isTooLarge(request) else { throw .tooLarge("the entries") }
    if request.entries.isEmpty { try await self.waitInLine(within: limit) }
    self.occupy(!request.entries.isEmpty, if: .letsHeartbeatsWaitBehindAppends)
    defer {
      if !request.entries.isEmpty { self.occupy(false, if: .letsHeartbeatsWaitBehindAppends) }
    }
    return try await self.pass(request.contact, within: limit) {
      (contact, limit) async throws(TransportError) in
      var request = self.spoiled(request)
      request.contact = contact
      var response = try await self.base.append(request, within: limit)
      if self.fault == .losesTheDigest { response.digest = nil }
      if self.fault == .losesTheStatus { response.status = nil }
      return response
    }
  }

  // MARK: Requests

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    if self.fault == .returnsALateResponse {
      return try await self.lateVote(request, contact, limit)
    }
    let response = try await self.pass(contact, within: limit) {
      (contact, limit) async throws(TransportError) in
      try await self.base.vote(request, contact: contact, within: limit)
    }
    guard self.fault == .returnsAnotherCallsResponse else { return response }
    return self.memory.withLock { memory in
      memory.vote = memory.vote ?? response
      return memory.vote ?? response
    }
  }

  /// Gives the response that a call got too late to the next call.
  private func lateVote(
    _ request: VoteRequest, _ contact: Contact, _ limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    let reply = Task { () async -> VoteResponse? in
      let response = try? await self.base.vote(request, contact: contact, within: .seconds(30))
      return self.memory.withLock { memory in
        memory.vote = memory.vote ?? response
        return memory.vote
      }
    }
    let end = ContinuousClock.now + limit
    while ContinuousClock.now < end {
      if let vote = self.memory.withLock({ $0.vote }) {
        reply.cancel()
        return vote
      }
      try? await ContinuousClock().sleep(for: .milliseconds(5))
    }
    throw .timedOut
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try await self.pass(contact, within: limit) { (contact, limit) async throws(TransportError) in
      self.fault == .sendsPreVotesAsVotes
        ? try await self.base.vote(request, contact: contact, within: limit)
        : try await self.base.preVote(request, contact: contact, within: limit)
    }
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    self.occupy(true, if: .letsHeartbeatsWaitBehindSnapshots)
    defer { self.occupy(false, if: .letsHeartbeatsWaitBehindSnapshots) }
    return try await self.pass(request.contact, within: limit) {
      (contact, limit) async throws(TransportError) in
      var request = request
      request.contact = contact
      if self.fault == .losesTheLastPieceOfSnapshots {
        request.content = ShortReader(request.content)
      }
      do throws(TransportError) {
        let response = try await self.base.installSnapshot(request, within: limit)
        if self.fault == .sendsAllOfASnapshotFirst, (try? await request.content.next()) != nil {
          try? await ContinuousClock().sleep(for: .seconds(30))
        }
        return response
      } catch {
        guard self.fault == .inventsTheResponseToASnapshot else { throw error }
        return SnapshotResponse(vote: request.vote)
      }
    }
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    let response = try await self.pass(contact, within: limit) {
      (contact, limit) async throws(TransportError) in
      try await self.base.transferLeadership(request, contact: contact, within: limit)
    }
    return self.fault == .saysThatTransfersAreAccepted ? .accepted : response
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    try await self.pass(contact, within: limit) { (contact, limit) async throws(TransportError) in
      let request = self.fault == .losesThePolicyOfReads ? ReadBarrierRequest() : request
      return try await self.base.readBarrier(request, contact: contact, within: limit)
    }
  }
}

/// Ends one piece too early.
private final class ShortReader: SnapshotReader {
  private let content: any SnapshotReader
  /// The piece after the one that was returned last.
  private let ahead = Guarded<[UInt8]?>(nil)

  init(_ content: any SnapshotReader) {
    self.content = content
  }

  func next() async throws(StorageError) -> [UInt8]? {
    var piece = self.ahead.withLock { $0 }
    if piece == nil { piece = try await self.content.next() }
    let ahead = try await self.content.next()
    self.ahead.withLock { $0 = ahead }
    return ahead == nil ? nil : piece
  }
}
