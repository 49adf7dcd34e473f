import RaftSockets

/// A server's connection: reads requests and sends responses, in order.
final class ServerConnection: ConnectionHandler {
  enum Phase {
    /// Between requests.
    case idle
    /// Part of a request has arrived.
    case receiving
    /// The handler runs.
    case responding
    /// The client has not accepted the whole response yet.
    case flushing
    /// The connection uses another protocol.
    case upgraded(any UpgradedConnection)
    /// The last response is being sent; further input is ignored.
    case closing

    var awaitsRequest: Bool {
      switch self {
      case .idle, .receiving: true
      case .responding, .flushing, .upgraded, .closing: false
      }
    }

    var isIdle: Bool { if case .idle = self { true } else { false } }
    var isResponding: Bool { if case .responding = self { true } else { false } }
    /// Whether the client has not read all of a response that is over.
    var isSendingRest: Bool {
      switch self {
      case .flushing, .closing: true
      case .idle, .receiving, .responding, .upgraded: false
      }
    }

    var isClosing: Bool { if case .closing = self { true } else { false } }
  }

  let connection: Connection
  let core: ServerCore
  var phase = Phase.idle
  private var parser: RequestParser
  var head: RequestHead?
  var body: [UInt8] = []
  /// Input after the request that is being handled.
  var pending: [UInt8] = []
  var isParsing = false
  var hasClientEnded = false
  /// Whether the connection was found to be plain or encrypted.
  var isSecurityKnown = false
  var deadline: ResettableDeadline?
  /// Whether the deadline belongs to a request that is arriving.
  var isRequestTimed = false
  /// The number of the present request, to recognize late responses to earlier ones.
  var requestNumber = 0
  var task: Task<Void, Never>?
  /// How the connection uses what its server limits.
  let share: Admission.ClientUsage
  var load = Load()

  /// From this number of bytes on, the connection stops reading further requests.
  private static let pendingBytesMax = 64 << 10
  static let linger = Duration.seconds(2)

  init(_ connection: Connection, core: ServerCore) {
    self.connection = connection
    self.core = core
    self.share = core.admission.enter(from: connection.peer.host)
    self.parser = RequestParser(limits: core.configuration.limits)
  }

  func start() {
    self.connection.handler = self
    self.load.waitsSince = self.core.nextTime()
    self.connection.timeouts = ConnectionTimeouts(write: self.core.configuration.writeTimeout)
    if !self.core.configuration.isForPeers { self.connection.writeLimit = Self.unsentBytesMax }
    // Only this object keeps the deadline. A weak reference would slow down each retain and
    // release.
    let deadline = ResettableDeadline(on: self.core.loop) { [unowned self] in self.deadlineReached()
    }
    self.deadline = deadline
    deadline.move(to: self.core.configuration.idleTimeout)
  }

  // MARK: Receiving

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    bytes.withUnsafeBytes { input in
      guard !self.isHandshake(input) else { return }
      switch self.phase {
      case .idle, .receiving:
        self.parse(input)
      case .responding, .flushing:
        self.keep(input)
      case .upgraded(let upgraded):
        self.pass(input, to: upgraded)
      case .closing:
        return
      }
    }
  }

  private func keep(_ input: UnsafeRawBufferPointer) {
    self.pending.append(contentsOf: input)
    if self.pending.count >= ServerConnection.pendingBytesMax { self.connection.pauseReading() }
    self.holdPending()
  }

  /// Parses requests until the input is used up, or a request waits for its response.
  func parse(_ input: UnsafeRawBufferPointer) {
    var offset = 0
    self.isParsing = true
    do throws(MalformedMessage) {
      while self.phase.awaitsRequest, let event = try self.parser.next(in: input, at: &offset) {
        self.phase = .receiving
        switch event {
        case .head(let head): self.begin(head, hasMore: offset < input.count)
        case .body(let range): self.take(UnsafeRawBufferPointer(rebasing: input[range]))
        case .end: self.dispatch()
        }
      }
    } catch {
      self.reject(error.status, error.reason)
    }
    self.isParsing = false
    switch self.phase {
    case .idle, .receiving:
      self.waitForBytes()
    case .responding, .flushing:
      if offset < input.count { self.keep(UnsafeRawBufferPointer(rebasing: input[offset...])) }
    case .upgraded(let upgraded):
      if offset < input.count {
        self.pass(UnsafeRawBufferPointer(rebasing: input[offset...]), to: upgraded)
      }
    case .closing:
      break
    }
  }

  func waitForBytes() {
    if self.parser.isBetweenRequests {
      self.phase = .idle
      self.load.waitsSince = self.core.nextTime()
      if self.core.isDraining || self.hasClientEnded { return self.closeIdle() }
      self.deadline?.move(to: self.core.configuration.idleTimeout)
      self.isRequestTimed = false
    } else {
      self.phase = .receiving
      if self.hasClientEnded { return self.connection.close() }
      if !self.isRequestTimed {
        self.deadline?.move(to: self.core.configuration.requestTimeout)
      }
      self.isRequestTimed = true
    }
  }

  private func begin(_ head: RequestHead, hasMore: Bool) {
    self.head = head
    self.body = []
    self.expectBody(after: head)
    if head.expectsContinue, !hasMore {
      if self.load.isBodyRejected { return self.rejectBody() }
      self.connection.write(Array("HTTP/1.1 100 Continue\r\n\r\n".utf8))
    }
  }

  // MARK: Events of the connection

  func connectionHasRoom(_ connection: Connection) {
    switch self.phase {
    case .flushing:
      self.phase = .idle
      self.resumeParsing()
    case .idle, .receiving, .responding, .upgraded, .closing:
      break
    }
  }

  func connectionDidReachEnd(_ connection: Connection) {
    self.hasClientEnded = true
    switch self.phase {
    case .idle: self.closeIdle()
    case .receiving, .upgraded: connection.close()
    // Usually the client has disconnected. One that only finished sending still gets its response.
    case .responding: if !self.admitPostponed() { self.task?.cancel() }
    case .flushing, .closing: break
    }
  }

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    if case .upgraded(let upgraded) = self.phase { upgraded.closed(because: reason) }
    if connection.isSecured, !connection.isReady {
      let error = connection.error(for: reason)
      self.core.configuration.reportInsecurity?(connection.peer, String(describing: error))
    }
    self.phase = .closing
    self.task?.cancel()
    self.task = nil
    self.deadline?.end()
    self.load.postponed = nil
    self.release()
    self.core.closed(self)
  }

  private func deadlineReached() {
    switch self.phase {
    case .idle:
      self.closeIdle()
    case .receiving:
      let limit = self.core.configuration.requestTimeout
      self.reject(.requestTimeout, "the request did not arrive within \(limit)")
    case .responding:
      if self.admitPostponed() { return }
      self.task?.cancel()
      self.task = nil
      self.requestNumber += 1
      self.reject(.serviceUnavailable, "the request was not handled in time")
    case .flushing, .upgraded, .closing:
      break
    }
  }

  // MARK: Shutdown

  /// Closes at once if no request is open, otherwise after its response.
  func drain() {
    switch self.phase {
    case .idle: self.closeIdle()
    case .upgraded(let upgraded): upgraded.drain()
    case .receiving, .responding, .flushing, .closing: break
    }
  }

  /// Closes at once and cancels the handler.
  func abort() {
    self.connection.close()
  }
}
