import RaftSockets

/// The state of a client, confined to its loop: a pool of connections for each server.
final class ClientCore: LoopShutdownObserver {
  let loop: EventLoop
  let configuration: HTTPClient.Configuration
  private(set) var isClosed = false
  private var pools: [SocketAddress: ConnectionPool] = [:]
  private var isAdopted = false

  init(_ loop: EventLoop, _ configuration: HTTPClient.Configuration) {
    self.loop = loop
    self.configuration = configuration
  }

  func start(
    _ exchange: Exchange, within limit: Duration,
    _ continuation: CheckedContinuation<Exchange.Outcome, Never>
  ) {
    exchange.begin(on: self.loop, within: limit, continuation)
    guard !exchange.isDone else { return }
    guard !self.isClosed, self.adoptOnce() else { return exchange.fail(.closed(.notSent)) }
    if let problem = ClientCore.problem(with: exchange.request) {
      return exchange.fail(.invalidRequest(reason: problem))
    }
    for field in self.configuration.headers?() ?? [:] {
      exchange.request.headers.append(field.name, field.value)
    }
    self.pool(of: exchange.address).assign(exchange)
  }

  /// From the first request on, the loop reports its end.
  private func adoptOnce() -> Bool {
    guard !self.isAdopted else { return true }
    do {
      try self.loop.adopt(self)
      self.isAdopted = true
      return true
    } catch {
      return false
    }
  }

  private static func problem(with request: HTTPRequest) -> String? {
    guard !request.method.rawValue.isEmpty,
      request.method.rawValue.utf8.allSatisfy(ByteClass.isToken)
    else { return "the method \"\(request.method)\" is not a token" }
    guard !request.target.isEmpty,
      request.target.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    else { return "the target is empty or has a character that must be percent-encoded" }
    return nil
  }

  private func pool(of address: SocketAddress) -> ConnectionPool {
    if let pool = self.pools[address] { return pool }
    let pool = ConnectionPool(of: address, core: self)
    self.pools[address] = pool
    return pool
  }

  /// Removes an empty pool.
  func drop(_ pool: ConnectionPool) {
    if self.pools[pool.address] === pool { self.pools[pool.address] = nil }
  }

  func close() {
    guard !self.isClosed else { return }
    self.isClosed = true
    if self.isAdopted { self.loop.release(self) }
    let pools = self.pools
    self.pools = [:]
    for pool in pools.values { pool.close() }
  }

  package func loopIsStopping() {
    self.close()
  }
}
