import RaftConcurrency
import RaftPlatform

/// Resolves host names on separate threads.
///
/// The system's resolver blocks and cannot be interrupted, often for many seconds if the name's
/// host is gone. So all who ask for a name share one lookup, and each name has a thread of its own.
/// Names whose last lookup failed get only half of the threads, which leaves the rest to those that
/// work.
final class Resolver: Sendable {
  typealias Outcome = Result<[SocketAddress], SocketError>

  /// One request, by which it can be cancelled.
  struct RequestID: Hashable, Sendable {
    fileprivate let host: String
    fileprivate let number: Int
  }

  private struct PendingRequest: Sendable {
    let port: UInt16
    let response: @Sendable (Outcome) -> Void
  }

  private struct State {
    /// By name and request ID, for the lookups that run or wait.
    var requests: [String: [Int: PendingRequest]] = [:]
    /// The names that wait for a thread.
    var waiting: [String] = []
    /// The names whose last lookup failed.
    var failed: Set<String> = []
    /// The running lookups that repeat a failed one.
    var retrying: Set<String> = []
    var threads = 0
    var requestIDs = 0
  }

  /// The resolver of the process.
  static let system = Resolver(threadsMax: 64, lookUp: Resolver.ask)
  private static let namesMax = 1024

  private let state = Guarded(State())
  private let threadsMax: Int
  private let lookUp: @Sendable (String) -> Outcome

  init(threadsMax: Int, lookUp: @escaping @Sendable (String) -> Outcome) {
    (self.threadsMax, self.lookUp) = (threadsMax, lookUp)
  }

  /// Asks for the addresses of a name, and calls `response` once, on any thread.
  func resolve(_ address: SocketAddress, response: @escaping @Sendable (Outcome) -> Void)
    -> RequestID
  {
    enum Step { case wait, startThread, full }
    let host = address.host
    let (number, step) = self.state.withLock { state -> (Int, Step) in
      state.requestIDs += 1
      let isNew = state.requests[host] == nil
      guard !isNew || state.requests.count < Self.namesMax else { return (state.requestIDs, .full) }
      state.requests[host, default: [:]][state.requestIDs] = PendingRequest(
        port: address.port, response: response)
      if isNew { state.waiting.append(host) }
      guard isNew, state.threads < self.threadsMax else { return (state.requestIDs, .wait) }
      state.threads += 1
      return (state.requestIDs, .startThread)
    }
    switch step {
    case .wait:
      break
    case .full:
      response(.failure(.unresolved(host: host, reason: "too many names are waiting")))
    case .startThread:
      do {
        try SystemThread.serving(named: "raft-resolver") { self.serve() }.detach()
      } catch {
        self.threadFailed(error)
      }
    }
    return RequestID(host: host, number: number)
  }

  /// Fails a request with `SocketError.cancelled`, unless it has completed.
  ///
  /// A lookup that has not begun is dropped with its last request.
  func cancel(_ requestID: RequestID) {
    let request = self.state.withLock { state in
      let request = state.requests[requestID.host]?.removeValue(forKey: requestID.number)
      if state.requests[requestID.host]?.isEmpty == true,
        let index = state.waiting.firstIndex(of: requestID.host)
      {
        state.requests[state.waiting.remove(at: index)] = nil
      }
      return request
    }
    request?.response(.failure(.cancelled))
  }

  /// The addresses of a name, in the system's order of preference; cancellation ends the wait.
  func resolve(_ address: SocketAddress) async throws(SocketError) -> [SocketAddress] {
    if address.isResolved { return [address] }
    let response = Promise<Outcome>()
    let requestID = self.resolve(address) { response.fulfill($0) }
    defer { self.cancel(requestID) }
    return try (await response.value() ?? .failure(.cancelled)).get()
  }

  private func serve() {
    while let host = self.next() {
      let response = self.lookUp(host)
      let requests = self.state.withLock { state in
        state.retrying.remove(host)
        state.failed.remove(host)
        if case .failure = response {
          if state.failed.count >= Self.namesMax { state.failed.removeFirst() }
          state.failed.insert(host)
        }
        return state.requests.removeValue(forKey: host) ?? [:]
      }
      for request in requests.values {
        request.response(response.map { $0.map { $0.withPort(request.port) } })
      }
    }
  }

  /// Takes the next name to look up; `nil` ends the thread.
  private func next() -> String? {
    self.state.withLock { state in
      let mayRetry = state.retrying.count < self.threadsMax / 2
      guard let index = state.waiting.firstIndex(where: { mayRetry || !state.failed.contains($0) })
      else {
        state.threads -= 1
        return nil
      }
      let host = state.waiting.remove(at: index)
      if state.failed.contains(host) { state.retrying.insert(host) }
      return host
    }
  }

  /// Rejects the waiting names if no thread is left to resolve them.
  private func threadFailed(_ error: SocketError) {
    let rejected = self.state.withLock { state -> [PendingRequest] in
      state.threads -= 1
      guard state.threads == 0 else { return [] }
      defer { (state.requests, state.waiting) = ([:], []) }
      return state.requests.values.flatMap(\.values)
    }
    for request in rejected { request.response(.failure(error)) }
  }

  private static func ask(_ host: String) -> Outcome {
    var hints = addrinfo()
    hints.ai_family = AF_UNSPEC
    hints.ai_socktype = Int32(RAFT_STREAM)
    var list: UnsafeMutablePointer<addrinfo>?
    let failure = getaddrinfo(host, nil, &hints, &list)
    defer { if let list { freeaddrinfo(list) } }
    guard failure == 0 else {
      let reason = failure == EAI_SYSTEM ? SocketError.text(of: errno) : Resolver.text(of: failure)
      return .failure(.unresolved(host: host, reason: reason))
    }
    var found: [SocketAddress] = []
    var entry = list
    while let current = entry {
      if let system = current.pointee.ai_addr, let one = SocketAddress(system: system),
        !found.contains(one)
      {
        found.append(one)
      }
      entry = current.pointee.ai_next
    }
    guard !found.isEmpty else {
      return .failure(.unresolved(host: host, reason: "the name has no address"))
    }
    return .success(found)
  }

  private static func text(of failure: Int32) -> String {
    guard let text = gai_strerror(failure) else { return "unknown error" }
    return String(cString: text)
  }
}

extension SocketAddress {
  /// All IP addresses of the host, each with this port; cancellation ends the wait.
  package func resolved() async throws(SocketError) -> [SocketAddress] {
    try await Resolver.system.resolve(self)
  }
}
