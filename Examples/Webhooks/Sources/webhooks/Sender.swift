import Synchronization

/// An HTTP request with the method `POST`.
struct Post {
  var receiver: Receiver
  var headers: [String: String]
  var body: [UInt8]
  /// The limit for the whole exchange, from resolving the name to the end of the response.
  var timeoutSeconds: Double

  /// What counts of the receiver's response.
  struct Response {
    var status: Int
    var retryAfter: String?
  }
}

/// Sends requests, and keeps their connections open for later ones to the same receivers.
final class Sender: Sendable {
  /// How many unused connections stay open; beyond that, the one that was used longest ago is closed.
  static let idleCountMax: Int = 64

  /// The unused connections, with the one that was used last at the end.
  private let idle = Mutex<[CurlConnection]>([])

  /// Sends a request, and blocks the thread until it has ended.
  ///
  /// Call it from the handler of `performEffects`, which runs on threads that may block. Elsewhere it would hold up
  /// Swift's cooperative pool. If the task is cancelled, it throws within about a second.
  func send(_ post: Post) throws -> Post.Response {
    let origin: String = post.receiver.origin
    let reused: CurlConnection? = self.idle.withLock { idle in
      idle.lastIndex { $0.origin == origin }.map { idle.remove(at: $0) }
    }
    let connection: CurlConnection = try reused ?? CurlConnection(to: origin)
    defer { self.keep(connection) }
    return try connection.send(post)
  }

  private func keep(_ connection: CurlConnection) {
    let surplus: CurlConnection? = self.idle.withLock { idle in
      idle.append(connection)
      return idle.count > Self.idleCountMax ? idle.removeFirst() : nil
    }
    // Closing it writes to the network, so it must outlive the lock.
    withExtendedLifetime(surplus) {}
  }
}
