import RaftCollections
import RaftSockets

/// A client's connections to one server, and its waiting requests.
final class ConnectionPool {
  let address: SocketAddress
  /// The address as written in the Host field.
  let host: String
  private let core: ClientCore
  /// Unused connections, the longest unused first.
  private var idle: [ClientConnection] = []
  private var active: [ObjectIdentifier: ClientConnection] = [:]
  /// Connections being made, by the exchange that needs them.
  private var dialing: [ObjectIdentifier: Exchange] = [:]
  private var waiting = Deque<Exchange>()
  /// Whether the server has no connection, and the last attempt failed; all then share one attempt.
  private var isDown = false

  init(of address: SocketAddress, core: ClientCore) {
    self.address = address
    self.host = address.withoutZone.description
    self.core = core
  }

  var loop: EventLoop { self.core.loop }
  var configuration: HTTPClient.Configuration { self.core.configuration }

  private var hasCapacity: Bool {
    self.idle.count + self.active.count + self.dialing.count
      < (self.isDown ? 1 : self.configuration.connectionsPerServer)
  }

  // MARK: Exchanges

  /// Sends an exchange over a kept or a new connection, or lets it wait.
  func assign(_ exchange: Exchange) {
    while let connection = self.idle.popLast() {
      guard !connection.isStale, connection.canSend(exchange) else {
        connection.discard()
        continue
      }
      self.active[ObjectIdentifier(connection)] = connection
      return connection.send(exchange)
    }
    if self.hasCapacity { return self.dial(exchange) }
    if self.waiting.count >= self.configuration.waitingPerServer {
      self.waiting.removeAll { $0.isDone }
    }
    guard self.waiting.count < self.configuration.waitingPerServer else {
      return exchange.fail(.overloaded(self.address, waiting: self.waiting.count))
    }
    exchange.stage = .waiting
    self.waiting.append(exchange)
  }

  /// Sends an exchange a second time, over a new connection.
  func sendAgain(_ exchange: Exchange) {
    exchange.wasSentAgain = true
    self.dial(exchange)
  }

  private func serveWaiting() {
    while let first = self.waiting.first {
      if !first.isDone {
        guard !self.idle.isEmpty || self.hasCapacity else { return }
      }
      self.waiting.removeFirst()
      if !first.isDone { self.assign(first) }
    }
    if self.idle.isEmpty, self.active.isEmpty, self.dialing.isEmpty, self.waiting.isEmpty {
      self.core.drop(self)
    }
  }

  // MARK: Connections

  private func dial(_ exchange: Exchange) {
    self.dialing[ObjectIdentifier(exchange)] = exchange
    let isShared = self.isDown
    let operation = ConnectOperation(
      to: self.address, on: self.loop, within: self.configuration.connectTimeout
    ) { result in
      self.dialing[ObjectIdentifier(exchange)] = nil
      self.note(result, isShared: isShared)
      self.dialed(exchange, result)
      self.serveWaiting()
    }
    exchange.stage = .dialing(operation)
  }

  /// Notes whether the server is down; the failure of a shared attempt is that of all who wait.
  private func note(_ result: Result<Connection, SocketError>, isShared: Bool) {
    self.isDown = false
    guard case .failure(let error) = result, self.idle.isEmpty, self.active.isEmpty else { return }
    self.isDown = true
    guard isShared, error != .cancelled, error != .loopStopped else { return }
    while let exchange = self.waiting.popFirst() { self.failUnsent(exchange, reason: "\(error)") }
  }

  private func dialed(_ exchange: Exchange, _ result: Result<Connection, SocketError>) {
    switch result {
    case .success(let connection):
      guard !self.core.isClosed else {
        connection.close()
        return exchange.fail(.closed(exchange.delivery))
      }
      let carrier = ClientConnection(connection, pool: self)
      if let channel = self.configuration.security?.connect(
        to: self.address, member: exchange.request.member,
        isNeeded: exchange.request.needsEncryption)
      {
        connection.secure(with: channel)
      }
      if exchange.isDone {
        self.idle.append(carrier)
        carrier.becomeIdle()
      } else {
        self.active[ObjectIdentifier(carrier)] = carrier
        carrier.send(exchange)
      }
    case .failure(.loopStopped):
      exchange.fail(.closed(exchange.delivery))
    case .failure(let error):
      exchange.stage = .waiting
      self.failUnsent(exchange, reason: "\(error)")
    }
  }

  /// Ends an exchange after an attempt that sent nothing; an earlier attempt may have sent it.
  func failUnsent(_ exchange: Exchange, reason: String) {
    switch exchange.delivery {
    case .notSent: exchange.fail(.unreachable(self.address, reason: reason))
    case .unknown: exchange.fail(.connectionLost(self.address, reason: reason))
    }
  }

  /// Keeps a connection for the next exchange.
  func release(_ connection: ClientConnection) {
    self.active[ObjectIdentifier(connection)] = nil
    self.idle.append(connection)
    connection.becomeIdle()
    self.serveWaiting()
    while self.idle.count > self.configuration.idlePerServer { self.idle.removeFirst().discard() }
  }

  /// Removes a connection that is closed or must not be used again.
  func forget(_ connection: ClientConnection) {
    self.active[ObjectIdentifier(connection)] = nil
    self.idle.removeAll { $0 === connection }
    self.serveWaiting()
  }

  func close() {
    while let exchange = self.waiting.popFirst() {
      exchange.fail(.closed(.notSent))
    }
    let (idle, active, dialing) = (self.idle, self.active, self.dialing)
    self.idle = []
    self.active = [:]
    self.dialing = [:]
    for connection in idle { connection.discard() }
    for connection in active.values { connection.end() }
    for exchange in dialing.values { exchange.fail(.closed(exchange.delivery)) }
  }
}
