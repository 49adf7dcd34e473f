import RaftCollections
import RaftPlatform

/// One direction of a relayed connection: the bytes that were read and are not written yet.
///
/// Bytes leave in order and never before they are due. The end of the stream is delayed like them.
struct RelayFlow {
  private struct Piece {
    /// On the monotonic clock.
    let due: UInt64
    /// Empty for the end of the stream.
    let bytes: [UInt8]

    /// The memory that it takes, so that many small pieces are bounded too.
    var cost: Int { self.bytes.count + 64 }
  }

  let way: DirectedLink
  let source: Int32
  let target: Int32
  private let delay: LinkDelay
  private var pieces = Deque<Piece>()
  /// How much of the first piece is written.
  private var written = 0
  /// The memory of all pieces; it exceeds the capacity by at most one read.
  private(set) var cost = 0
  private var hasEnded = false
  /// Whether the target took no more bytes, and has not reported room since.
  var isBlocked = false
  /// The events that the source is watched for.
  var interest: UInt32 = 0

  init(_ way: DirectedLink, from source: Int32, to target: Int32, delay: LinkDelay) {
    (self.way, self.source, self.target, self.delay) = (way, source, target, delay)
  }

  var isDone: Bool { self.hasEnded && self.pieces.isEmpty }
  var wantsInput: Bool { !self.hasEnded && self.cost < self.delay.capacity }
  /// When there is something to write; `nil` if that depends on a socket.
  var nextDue: UInt64? { self.isBlocked ? nil : self.pieces.first?.due }

  /// Reads once, if there is room.
  mutating func receive(through buffer: inout [UInt8], at now: UInt64) {
    guard self.wantsInput else { return }
    let count = recv(self.source, &buffer, buffer.count, 0)
    if count < 0, Self.isTransient(errno) { return }
    self.hasEnded = count <= 0
    let piece = Piece(
      due: now + .random(in: self.delay.oneWay),
      bytes: buffer.withUnsafeBufferPointer { Array($0[..<max(count, 0)]) })
    self.cost += piece.cost
    self.pieces.append(piece)
  }

  /// Writes what is due, as far as the target takes it.
  mutating func deliver(at now: UInt64) {
    while !self.isBlocked, let piece = self.pieces.first, piece.due <= now {
      if piece.bytes.isEmpty {
        shutdown(self.target, Int32(SHUT_WR))
      } else {
        let count = piece.bytes[self.written...].withUnsafeBytes {
          send(self.target, $0.baseAddress, $0.count, Int32(RAFT_SEND))
        }
        guard count >= 0 || Self.isTransient(errno) else {
          // The target is gone; the sender learns it from the opposite flow.
          self.pieces.removeAll()
          (self.cost, self.hasEnded) = (0, true)
          return
        }
        self.written += max(count, 0)
        self.isBlocked = self.written < piece.bytes.count
        if self.isBlocked { return }
      }
      self.written = 0
      self.cost -= self.pieces.removeFirst().cost
    }
  }

  private static func isTransient(_ code: Int32) -> Bool {
    code == EAGAIN || code == EINTR || code == ENOTCONN
  }
}
