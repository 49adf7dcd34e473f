import RaftSockets

/// Decides which requests a server takes on; confined to its loop.
final class Admission {
  /// What the connections from one address use.
  final class ClientUsage {
    let host: String
    var connections = 0
    var requests = 0
    var bodyBytes = 0

    init(of host: String) { self.host = host }
  }

  /// What a request uses until its handler has returned.
  struct RequestUsage {
    var requests = 0
    var bodyBytes = 0
  }

  /// An amount that all addresses share.
  struct SharedQuota {
    let limit: Int
    private var used = 0
    /// How many addresses use some of it.
    private var users = 0

    init(_ limit: Int) { self.limit = limit }

    /// Whether `amount` more may be used by an address that uses `own` already.
    ///
    /// Beyond the limit there is as much again, for addresses that use less than their share; half of
    /// it is also for clients that have waited.
    ///
    /// - Parameter isOwed: Whether the client has waited.
    func hasRoom(for amount: Int, beside own: Int, isOwed: Bool = false) -> Bool {
      let excess = amount - (self.limit - self.used)
      if excess <= 0 || isOwed && excess <= (self.limit + 1) / 2 { return true }
      let users = own == 0 ? self.users + 1 : self.users
      return excess <= self.limit && own + amount <= self.limit / users
    }

    /// Notes that an address uses `amount` more or less than `own`; returns what it uses now.
    mutating func change(_ own: Int, by amount: Int) -> Int {
      self.used += amount
      self.users += (own + amount == 0 ? 0 : 1) - (own == 0 ? 0 : 1)
      return own + amount
    }
  }

  /// How long a rejected client should stay away.
  static let retryAfter = Duration.seconds(1)

  let isCounted: (@Sendable (HTTPRequest) -> Bool)?
  let rejection: HTTPResponse
  var requests: SharedQuota
  var bodyBytes: SharedQuota
  private var shares: [String: ClientUsage] = [:]

  init(_ configuration: HTTPServer.Configuration) {
    let limits = configuration.load
    let isLimited = !configuration.isForPeers
    self.isCounted = isLimited && limits.requests != nil ? limits.isCounted : nil
    self.requests = SharedQuota(limits.requests ?? 0)
    self.bodyBytes = SharedQuota(max(limits.bodyBytes, configuration.limits.bodyBytes))
    var rejection = limits.refusal
    rejection.headers["Retry-After"] = "\(Self.retryAfter.components.seconds)"
    self.rejection = rejection
  }

  /// The share of a new connection's address.
  func enter(from host: String) -> ClientUsage {
    let share = self.shares[host] ?? ClientUsage(of: host)
    self.shares[host] = share
    share.connections += 1
    return share
  }

  /// Notes the end of a connection.
  func leave(_ share: ClientUsage) {
    share.connections -= 1
    self.forgetIfUnused(share)
  }

  /// Notes that a handler has returned.
  func end(_ use: RequestUsage, of share: ClientUsage) {
    if use.requests > 0 {
      share.requests = self.requests.change(share.requests, by: -use.requests)
    }
    if use.bodyBytes > 0 {
      share.bodyBytes = self.bodyBytes.change(share.bodyBytes, by: -use.bodyBytes)
    }
    if share.connections == 0 { self.forgetIfUnused(share) }
  }

  /// A handler may still run when its connection is gone.
  private func forgetIfUnused(_ share: ClientUsage) {
    guard share.connections == 0, share.requests == 0, share.bodyBytes == 0 else { return }
    self.shares[share.host] = nil
  }
}
