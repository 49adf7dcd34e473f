import RaftSockets

extension ServerConnection {
  /// What a connection uses, and how it stands with its server.
  struct Load {
    /// The bytes of bodies that count towards the server's limit.
    var heldBytes = 0
    /// The decision about the head of the present request.
    var screening = HTTPServer.Screening.accept
    var headHandling = HeadHandling.asHead
    /// Whether the body of the present request is discarded: it was rejected, or found no room.
    var isBodyRejected = false
    /// Until when the client should stay away; `nil` if its last request was taken on.
    var rejectedUntil: ContinuousClock.Instant?
    /// A request that came too early after a rejection.
    var postponed: HTTPRequest?
    /// When the connection began to wait for its client, as a number that grows.
    var waitsSince = 0
  }

  /// Up to this number of bytes, a body does not count.
  private static let freeBytes = 16 << 10
  /// How much memory a body gets before that many bytes have arrived.
  private static let firstBytes = 256 << 10
  /// From this number of unsent bytes on, a client gets no further response.
  static let unsentBytesMax = 64 << 10

  // MARK: Bytes

  /// Notes that the connection holds this number of bytes in place of the former; `false`, and
  /// nothing is noted, if the server has no room for them.
  private func hold(_ count: Int) -> Bool {
    let growth = (count > Self.freeBytes ? count : 0) - self.load.heldBytes
    guard growth != 0 else { return true }
    let admission = self.core.admission
    guard growth < 0 || admission.bodyBytes.hasRoom(for: growth, beside: self.share.bodyBytes)
    else { return false }
    self.change(by: growth)
    return true
  }

  private func change(by growth: Int) {
    self.share.bodyBytes = self.core.admission.bodyBytes.change(self.share.bodyBytes, by: growth)
    self.load.heldBytes += growth
  }

  /// Screens a request whose head has arrived, and makes room for its body.
  func expectBody(after head: RequestHead) {
    if let screen = self.core.configuration.screen {
      self.load.screening = screen(self.request(head))
    }
    if head.method == .head { self.screenAsGet(head) }
    let length = head.contentLength ?? 0
    self.load.isBodyRejected = !self.holdBody(length)
    if length > 0, !self.load.isBodyRejected {
      self.body.reserveCapacity(min(length, Self.firstBytes))
    }
  }

  /// Whether the present request may have a body of this length, which is then counted.
  private func holdBody(_ length: Int) -> Bool {
    switch self.load.screening {
    case .limit(let limit) where length > limit:
      self.load.screening = .reject(
        .text("the body has more than \(limit) bytes: send less at once\n", .contentTooLarge))
      return false
    case .reject: return false
    case .accept, .limit: return self.hold(length)
    }
  }

  /// Adds to the body, unless it is rejected.
  func take(_ part: UnsafeRawBufferPointer) {
    guard !self.load.isBodyRejected else { return }
    let count = self.body.count + part.count
    if let length = self.head?.contentLength {
      // Doubling would take up to twice the memory that is counted.
      if count > Self.firstBytes { self.body.reserveCapacity(length) }
    } else if !self.holdBody(count) {
      self.load.isBodyRejected = true
      self.body = []
      self.release()
      return
    }
    self.body.append(contentsOf: part)
  }

  /// Passes input to another protocol; closes the connection if there is no room for its unfinished
  /// message.
  func pass(_ input: UnsafeRawBufferPointer, to upgraded: any UpgradedConnection) {
    upgraded.received(input)
    if self.connection.isOpen, !self.hold(upgraded.unfinishedBytes) { self.connection.close() }
  }

  /// Notes what waits for the client to read.
  ///
  /// If the server has no room for it, other clients that have read for longest lose their
  /// connections.
  func holdUnread() {
    while !self.hold(self.unread) {
      guard let slowest = self.core.slowestReader(beside: self) else {
        return self.change(by: self.unread - self.load.heldBytes)
      }
      slowest.release()
      slowest.connection.close()
    }
  }

  /// Notes input that must wait; a client that sends ahead loses its connection if the server has no
  /// room for it.
  func holdPending() {
    if !self.hold(self.unread + (self.load.postponed?.body.count ?? 0)) { self.connection.close() }
  }

  private var unread: Int { self.connection.retainedBytes + self.pending.count }

  /// Notes that the connection holds nothing.
  func release() {
    _ = self.hold(0)
  }

  // MARK: Requests

  /// Passes the request to the handler if the server can take it on.
  func admit(_ request: HTTPRequest) {
    let admission = self.core.admission
    guard !self.load.isBodyRejected else { return self.rejectForNow() }
    var use = Admission.RequestUsage()
    if let isCounted = admission.isCounted, isCounted(request) {
      guard self.hasRoom(admission) else { return self.shed(request) }
      self.share.requests = admission.requests.change(self.share.requests, by: 1)
      use.requests = 1
      if self.load.rejectedUntil != nil { self.load.rejectedUntil = nil }
    }
    if self.load.heldBytes != 0 {
      // The handler keeps the body, even if the connection ends.
      swap(&use.bodyBytes, &self.load.heldBytes)
    }
    self.handle(request, use)
  }

  private func hasRoom(_ admission: Admission) -> Bool {
    if admission.requests.hasRoom(for: 1, beside: self.share.requests) { return true }
    guard let end = self.load.rejectedUntil, end <= .now else { return false }
    return admission.requests.hasRoom(for: 1, beside: self.share.requests, isOwed: true)
  }

  /// Rejects a request, at once if the client comes for the first time.
  ///
  /// A client that retries too early costs little: its next response waits until it may return.
  private func shed(_ request: HTTPRequest) {
    let now = ContinuousClock.now
    guard let end = self.load.rejectedUntil, end > now, !self.hasClientEnded else {
      return self.rejectForNow()
    }
    self.load.postponed = request
    self.deadline?.move(to: now.duration(to: end))
  }

  /// Decides again about a request that came too early.
  func admitPostponed() -> Bool {
    guard let request = self.load.postponed.take() else { return false }
    // Precedence is for clients that still wait.
    self.load.rejectedUntil = self.hasClientEnded ? nil : .now
    self.admit(request)
    return true
  }

  private func rejectForNow() {
    self.core.statistics.overloads += 1
    self.load.rejectedUntil = .now + Admission.retryAfter
    self.load.isBodyRejected = false
    self.release()
    self.respond(self.core.admission.rejection, to: self.requestNumber)
  }

  /// Responds to a request whose body is not taken, and closes the connection.
  func rejectBody() {
    var response = self.core.admission.rejection
    if case .reject(let rejection) = self.load.screening {
      response = rejection
      self.core.statistics.refusals += 1
    } else {
      self.core.statistics.overloads += 1
    }
    _ = self.write(response, without: self.head?.method == .head, ending: .close)
    self.closeAfterResponse()
  }

  // MARK: Connections

  /// Ends a connection that waits for a request, in favour of another client.
  func evict() {
    if self.phase.isIdle {
      self.closeIdle()
    } else {
      self.reject(.serviceUnavailable, "the server has too many clients; this request came slowly")
    }
  }
}
