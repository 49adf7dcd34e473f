import RaftCollections
import RaftPlatform
import Synchronization

/// Bytes that the socket has not accepted yet, in order.
struct OutgoingQueue {
  private var chunks = Deque<[UInt8]>()
  /// How many bytes of the first chunk are sent.
  private var sentOfFirst = 0
  private(set) var byteCount = 0 {
    didSet { Self.totalByteCount.wrappingAdd(self.byteCount - oldValue, ordering: .relaxed) }
  }

  /// The bytes of all queues of the process.
  static let totalByteCount = Atomic<Int>(0)

  /// Smaller chunks are combined, so that a flush needs fewer system calls.
  private static let joinBelow = 16 << 10

  /// The end of a chunk is copied from this length down, so that it does not retain the whole chunk.
  private static let copyBelow = 64 << 10

  var isEmpty: Bool { self.byteCount == 0 }
  /// The bytes in memory, including the sent part of a chunk.
  var retainedCount: Int { self.byteCount + self.sentOfFirst }

  /// The result of an attempt to send.
  enum Progress: Equatable {
    case drained(sent: Int)
    case blocked(sent: Int)
    case failed(code: Int32)
  }

  mutating func append(_ bytes: [UInt8], from start: Int = 0) {
    guard start < bytes.count else { return }
    self.byteCount += bytes.count - start
    let last = self.chunks.count - 1
    if last >= 0, self.chunks[last].count + bytes.count - start <= OutgoingQueue.joinBelow {
      self.chunks[last].append(contentsOf: bytes[start...])
    } else if self.chunks.isEmpty {
      self.sentOfFirst = start
      self.chunks.append(bytes)
      self.trimFirst()
    } else {
      self.chunks.append(start == 0 ? bytes : Array(bytes[start...]))
    }
  }

  mutating func removeAll() {
    self.chunks = Deque()
    self.sentOfFirst = 0
    self.byteCount = 0
  }

  /// Sends until all bytes are sent or the socket accepts no more.
  mutating func flush(to descriptor: Int32) -> Progress {
    var sent = 0
    while !self.chunks.isEmpty {
      let isLast = self.chunks.count == 1
      let start = self.sentOfFirst
      let result = OutgoingQueue.send(
        self.chunks[0], from: start, to: descriptor, more: isLast ? .no : .yes)
      switch result {
      case .sent(let count):
        sent += count
        self.byteCount -= count
        self.sentOfFirst += count
        if self.sentOfFirst == self.chunks[0].count {
          self.chunks.removeFirst()
          self.sentOfFirst = 0
        }
      case .blocked:
        self.trimFirst()
        return .blocked(sent: sent)
      case .failed(let code):
        return .failed(code: code)
      }
    }
    return .drained(sent: sent)
  }

  private mutating func trimFirst() {
    let rest = self.chunks[0][self.sentOfFirst...]
    guard rest.count <= min(Self.copyBelow, self.sentOfFirst) else { return }
    self.chunks[0] = Array(rest)
    self.sentOfFirst = 0
  }

  /// Whether more bytes follow at once, so that the system can avoid a short packet.
  enum More { case yes, no }

  enum Sending: Equatable {
    case sent(Int)
    case blocked
    case failed(code: Int32)
  }

  /// Sends two arrays one after the other, in one system call.
  static func send(
    _ bytes: [UInt8], and rest: [UInt8], to descriptor: Int32
  ) -> Sending {
    guard !rest.isEmpty else { return self.send(bytes, from: 0, to: descriptor, more: .no) }
    return bytes.withUnsafeBytes { bytes in
      rest.withUnsafeBytes { rest in
        withUnsafeTemporaryAllocation(of: iovec.self, capacity: 2) { parts in
          parts[0] = iovec(
            iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
          parts[1] = iovec(
            iov_base: UnsafeMutableRawPointer(mutating: rest.baseAddress), iov_len: rest.count)
          var message = msghdr()
          message.msg_iov = parts.baseAddress
          message.msg_iovlen = 2
          return self.attempt {
            sendmsg(descriptor, &message, Int32(RAFT_SEND))
          }
        }
      }
    }
  }

  /// Sends with one system call, without SIGPIPE and without waiting.
  static func send(
    _ bytes: [UInt8], from start: Int, to descriptor: Int32, more: More
  ) -> Sending {
    let flags = Int32(more == .yes ? RAFT_SEND_MORE : RAFT_SEND)
    return bytes.withUnsafeBytes { buffer in
      self.attempt {
        RaftPlatform.send(
          descriptor, buffer.baseAddress.map { $0 + start }, buffer.count - start, flags)
      }
    }
  }

  private static func attempt(_ call: () -> Int) -> Sending {
    while true {
      let count = call()
      if count >= 0 { return .sent(count) }
      switch errno {
      case EINTR: continue
      case EAGAIN, EWOULDBLOCK: return .blocked
      case let code: return .failed(code: code)
      }
    }
  }
}
