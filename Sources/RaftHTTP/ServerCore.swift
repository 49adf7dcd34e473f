import RaftSockets

/// The state of a server, confined to its loop: the port and the connections.
final class ServerCore {
  let loop: EventLoop
  let configuration: HTTPServer.Configuration
  let handler: HTTPServer.Handler
  let admission: Admission
  /// The requests of this turn that are handled together.
  var batch: RequestBatch?
  var statistics = HTTPServer.Statistics()
  private(set) var isDraining = false
  private var dateLine = DateLine()
  private var listener: Listener?
  private(set) var connections: [ObjectIdentifier: ServerConnection] = [:]
  /// Whether new connections wait until one ends.
  private(set) var isFull = false
  /// How many connections are expected for which others have given way.
  var expected = 0
  private var times = 0
  private var waiters: [CheckedContinuation<Void, Never>] = []
  private var drainTimer: TimerID?

  init(
    _ loop: EventLoop, _ configuration: HTTPServer.Configuration,
    _ handler: @escaping HTTPServer.Handler
  ) {
    self.loop = loop
    self.configuration = configuration
    self.handler = handler
    self.admission = Admission(configuration)
  }

  func date() -> [UInt8] { self.dateLine.now() }

  /// A number that is greater than all earlier ones.
  func nextTime() -> Int {
    self.times += 1
    return self.times
  }

  /// Stores the listener; the first connections may have arrived before.
  func setListener(_ listener: Listener) {
    self.listener = listener
    if self.configuration.isForPeers { listener.accept(leaving: 1.0 / 16) }
    if self.isFull { listener.pauseAccepting() }
  }

  func accepted(_ connection: Connection) {
    let served = ServerConnection(connection, core: self)
    self.connections[ObjectIdentifier(served)] = served
    self.statistics.connectionsAccepted += 1
    self.statistics.connectionsOpen = self.connections.count
    served.start()
    if self.isDraining { return served.drain() }
    if self.connections.count >= self.configuration.connections {
      self.isFull = true
      self.listener?.pauseAccepting()
    }
    self.makeRoom()
  }

  func closed(_ served: ServerConnection) {
    self.admission.leave(served.share)
    self.connections[ObjectIdentifier(served)] = nil
    self.statistics.connectionsOpen = self.connections.count
    if self.isFull, self.connections.count < self.configuration.connections, !self.isDraining {
      self.isFull = false
      self.listener?.resumeAccepting()
    }
    self.endIfEmpty()
  }

  // MARK: Shutdown

  func shutdown(within limit: Duration, _ waiter: CheckedContinuation<Void, Never>) {
    self.waiters.append(waiter)
    self.isDraining = true
    // The listener retains this object, and with it all that the handler uses.
    self.listener.take()?.closeOnLoop()
    for served in self.connections.values { served.drain() }
    if let earlier = self.drainTimer { self.loop.cancel(earlier) }
    self.drainTimer = self.loop.schedule(after: limit) {
      self.drainTimer = nil
      for served in self.connections.values { served.abort() }
    }
    self.endIfEmpty()
  }

  private func endIfEmpty() {
    guard self.isDraining, self.connections.isEmpty else { return }
    if let timer = self.drainTimer { self.loop.cancel(timer) }
    self.drainTimer = nil
    let waiters = self.waiters
    self.waiters = []
    for waiter in waiters { waiter.resume() }
  }
}
