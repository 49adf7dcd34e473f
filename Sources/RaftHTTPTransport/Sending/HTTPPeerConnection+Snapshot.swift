internal import Raft
import RaftConcurrency

extension HTTPPeerConnection {
  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    let deadline = ContinuousClock.now + limit
    switch self.sending {
    case .pieces(let bytesMax) where request.snapshot.byteCount > 0:
      // A body also needs space for the description of its bytes.
      let bytesMax = max(1, min(bytesMax, self.bodyBytesMax / 2))
      let closing = self.closing
      let sender = SnapshotSender(
        at: self.pace, self.timeout, isClosed: { closing.current != nil })
      return try await sender.send(request, inPiecesOf: bytesMax, until: deadline) {
        (piece, limit) async throws(TransportError) in
        let reply = try await self.send(
          piece.bytes(), on: .snapshotPiece, request.contact, within: limit)
        return try reply.content(as: PieceResponse.self)
      }
    case .pieces, .whole:
      return try await self.sendWhole(request, deadline)
    }
  }

  private func sendWhole(
    _ request: SnapshotRequest, _ deadline: ContinuousClock.Instant
  ) async throws(TransportError) -> SnapshotResponse {
    var content = SnapshotContent(request.content)
    // Each byte takes at least a digit and a comma.
    let bytesMax = self.bodyBytesMax / 2
    let bytes = try await content.next(byteCount: bytesMax + 1)
    guard bytes.count <= bytesMax else {
      throw .tooLarge("a snapshot of \(request.snapshot.byteCount) bytes", limit: self.bodyBytesMax)
    }
    let body = SnapshotBody(vote: request.vote, snapshot: request.snapshot, content: bytes)
    let reply = try await self.send(
      body.jsonBytes(), on: .snapshot, request.contact,
      within: ContinuousClock.now.duration(to: deadline))
    return try reply.content(as: SnapshotResponse.self)
  }
}
