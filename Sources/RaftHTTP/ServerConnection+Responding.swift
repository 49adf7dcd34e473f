import RaftSockets

extension ServerConnection {
  // MARK: The handler

  /// The request with the body that has arrived.
  func request(_ head: RequestHead) -> HTTPRequest {
    var request = HTTPRequest(head.method, head.target, headers: head.headers, body: self.body)
    request.peer = self.connection.peer
    request.identity = self.connection.identity
    return request
  }

  func dispatch() {
    guard let head = self.head else { preconditionFailure("a request ended before it began") }
    if case .reject = self.load.screening { return self.rejectBody() }
    let request = self.request(head)
    self.body = []
    self.phase = .responding
    self.requestNumber += 1
    if let upgrade = self.core.configuration.upgrade, upgrade.isWanted(by: head) {
      self.core.statistics.requests += 1
      return self.respond(upgrade, request)
    }
    self.isRequestTimed = false
    self.admit(request)
  }

  /// Calls the handler; `use` is what the request uses until it returns.
  func handle(_ request: HTTPRequest, _ use: Admission.RequestUsage) {
    self.core.statistics.requests += 1
    self.deadline?.move(to: self.core.configuration.handlerTimeout)
    guard let batching = self.core.configuration.batching, batching.includes(request) else {
      return self.callHandler(request, use)
    }
    if self.core.batch == nil { self.core.batch = RequestBatch(of: self.core, batching) }
    self.core.batch?.add(request, use, from: self)
  }

  /// Whether the request with this number is still open.
  func awaitsResponse(to number: Int) -> Bool {
    self.phase.isResponding && number == self.requestNumber
  }

  /// Starts the task of the present request.
  func callHandler(_ request: HTTPRequest, _ use: Admission.RequestUsage) {
    let number = self.requestNumber
    let handler = request.method == .head ? self.headHandler : self.core.handler
    let response = HandlerCall(LoopConfined(self, to: self.core.loop), number, use, handler)
    let task: Task<Void, Never>
    if let executor = self.core.configuration.handlerExecutor {
      if #available(macOS 26, *) {
        // Starts synchronously if this is the executor's thread.
        task = Task.immediate(executorPreference: executor) { [request] in
          await response.make(to: request)
        }
      } else {
        task = Task(executorPreference: executor) { [request] in await response.make(to: request) }
      }
    } else if #available(macOS 26, *), case .onLoop = self.core.configuration.handlerStart {
      task = Task.immediate { [request] in await response.make(to: request) }
    } else {
      task = Task { [request] in await response.make(to: request) }
    }
    if self.awaitsResponse(to: number) { self.task = task }
  }

  /// Changes the protocol of the connection, or sends the rejection.
  private func respond(_ upgrade: Upgrade, _ request: HTTPRequest) {
    switch upgrade.take(request, self.connection) {
    case .rejected(let response):
      self.respond(response, to: self.requestNumber)
    case .accepted(let upgraded, let fields):
      self.head = nil
      self.deadline?.end()
      self.phase = .upgraded(upgraded)
      var lines = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"
      lines += "Upgrade: \(upgrade.name)\r\n"
      for field in fields { lines += "\(field.name): \(field.value)\r\n" }
      self.connection.write(Array("\(lines)\r\n".utf8))
      if self.core.isDraining { upgraded.drain() }
    }
  }

  /// Calls the handler and passes its response to the loop.
  private struct HandlerCall: Sendable {
    private let connection: LoopConfined<ServerConnection>
    private let number: Int
    private let use: Admission.RequestUsage
    private let handler: HTTPServer.Handler

    init(
      _ connection: LoopConfined<ServerConnection>, _ number: Int, _ use: Admission.RequestUsage,
      _ handler: @escaping HTTPServer.Handler
    ) {
      self.connection = connection
      self.number = number
      self.use = use
      self.handler = handler
    }

    func make(to request: HTTPRequest) async {
      let response = await self.handler(request)
      if self.connection.loop.isCurrent {
        self.deliver(response)
      } else {
        self.connection.loop.post { self.deliver(response) }
      }
    }

    private func deliver(_ response: HTTPResponse) {
      let connection = self.connection.onLoop
      connection.core.admission.end(self.use, of: connection.share)
      connection.respond(response, to: self.number)
    }
  }

  func respond(_ response: HTTPResponse, to number: Int) {
    guard self.awaitsResponse(to: number) else { return }
    self.task = nil
    self.send(response)
    guard !self.phase.isClosing, !self.isParsing else { return }
    self.resumeParsing()
  }

  // MARK: Sending

  func send(_ response: HTTPResponse) {
    guard let head = self.head else { preconditionFailure("a response without a request") }
    self.head = nil
    let asksToClose = response.headers["connection"].map {
      HTTPHeaders.areEqual($0, "close")
    }
    // While others wait to connect, a client gives way after a response that is sent at once.
    let givesWay = self.core.isFull && response.body.count <= MessageWriter.joinBelow
    let keepsAlive =
      head.keepsAlive && !self.core.isDraining && !givesWay && asksToClose != true
    let outcome = self.write(
      response, without: head.method == .head,
      ending: !keepsAlive ? .close : head.version == .http11 ? .keepAlive : .keepAliveSaid)
    guard keepsAlive else { return self.closeAfterResponse() }
    self.phase = .idle
    guard outcome == .takenAndFull else { return }
    self.phase = .flushing
    self.load.waitsSince = self.core.nextTime()
    self.holdUnread()
  }

  func write(
    _ response: HTTPResponse, without isBodyless: Bool, ending: MessageWriter.ConnectionDisposition
  ) -> WriteOutcome {
    var head: [UInt8]
    var body = response.body
    if response.status.code < 200 {
      let broken = HTTPResponse.text("An interim status is not final.\n", .internalServerError)
      return self.write(broken, without: isBodyless, ending: ending)
    }
    do throws(MessageWriter.UnwritableField) {
      head = try MessageWriter.head(of: response, date: self.core.date(), ending: ending)
    } catch {
      let broken = HTTPResponse.text(
        "The response has a header field that cannot be sent.\n", .internalServerError)
      return self.write(broken, without: isBodyless, ending: ending)
    }
    if isBodyless || response.status.forbidsBody { body = [] }
    if body.count <= MessageWriter.joinBelow {
      head.append(contentsOf: body)
      body = []
    }
    return self.connection.write(head, body)
  }

  /// Sends an error and closes the connection, since the bytes after an invalid request cannot be
  /// trusted.
  func reject(_ status: HTTPStatus, _ reason: String) {
    self.core.statistics.refusals += 1
    _ = self.write(
      .text("\(reason)\n", status), without: self.head?.method == .head, ending: .close)
    self.closeAfterResponse()
  }

  func closeAfterResponse() {
    self.phase = .closing
    self.deadline?.end()
    self.pending = []
    self.body = []
    self.holdUnread()
    // A client that has not read everything has as long for that as for accepting some bytes.
    let isRead = self.connection.waitingBytes == 0
    self.connection.closeGracefully(
      linger: isRead ? ServerConnection.linger : self.core.configuration.writeTimeout)
  }

  /// Closes between two requests; the end of the last response may still be waiting to be sent.
  func closeIdle() {
    if self.connection.waitingBytes == 0 {
      self.connection.close()
    } else {
      self.closeAfterResponse()
    }
  }

  /// Continues after a response, with the input that arrived meanwhile.
  func resumeParsing() {
    guard self.phase.isIdle, self.connection.isOpen else { return }
    self.release()
    guard !self.pending.isEmpty else { return self.waitForBytes() }
    let input = self.pending
    self.pending = []
    self.connection.resumeReading()
    input.withUnsafeBytes { self.parse($0) }
  }
}
