internal import RaftConcurrency
internal import Synchronization

/// A connection with frames to one address, which is closed when no ``ConnectionChoice`` or call refers to it.
final class ClientConnection: Sendable {
  /// Beyond so many waiting subscriptions, their replies could together exceed what a server buffers for a connection.
  static let pollsMax: Int = 128

  let frames: FramePeerConnection
  /// It differs from that of every other connection of the transport.
  let number: Int
  /// How many calls wait for events.
  let pollCount: Atomic<Int> = Atomic(0)
  /// How many calls have got a response.
  let responseCount: Atomic<Int> = Atomic(0)
  /// Whether it has been silent towards all its callers, so that none takes it for a further call.
  let isSilent: Atomic<Bool> = Atomic(false)

  init(_ frames: FramePeerConnection, number: Int) {
    self.frames = frames
    self.number = number
  }

  deinit { self.frames.close() }

  /// Takes a further call, unless the connection is silent or has no room for it.
  func admit(isPoll: Bool) -> Bool {
    guard !self.isSilent.load(ordering: .relaxed) else { return false }
    guard isPoll, self.pollCount.add(1, ordering: .relaxed).newValue > Self.pollsMax else {
      return true
    }
    self.pollCount.subtract(1, ordering: .relaxed)
    return false
  }
}

/// The connections with frames that the clients of a transport have, by their addresses.
struct ClientConnections {
  private struct Entry {
    weak var connection: ClientConnection?
  }

  private var entries: [String: [Entry]] = [:]
  private var lastNumber: Int = 0

  /// The connections to an address that are still in use, the oldest first.
  func all(to address: String) -> [ClientConnection] {
    self.entries[address]?.compactMap(\.connection) ?? []
  }

  mutating func add(_ frames: FramePeerConnection, to address: String) -> ClientConnection {
    self.lastNumber += 1
    let connection = ClientConnection(frames, number: self.lastNumber)
    self.entries = self.entries.mapValues { $0.filter { $0.connection != nil } }
      .filter { !$0.value.isEmpty }
    self.entries[address, default: []].append(Entry(connection: connection))
    return connection
  }
}

/// Which of a transport's connections the calls for one group, or for a server without groups, take to each address.
///
/// Behind a balancer, each connection leads to another host, and groups need different hosts. So a group that is
/// redirected must not close its connection, which others may be using. It leaves it for one that it has not tried, and
/// opens a new one only when it has tried all. A connection stays open for as long as some group stays with it.
package final class ConnectionChoice: Sendable {
  private struct Use {
    var connection: ClientConnection?
    /// The numbers of the connections that were left since the last result.
    var tried: Set<Int> = []
  }

  private let uses: Guarded<[String: Use]> = Guarded([:])

  package init() {}

  /// Lets further calls take another connection to this address.
  package func leaveConnection(to address: String) {
    self.leave(self.uses.withLock { $0[address]?.connection }, to: address)
  }

  /// Notes that a request has succeeded, so that the connections which were left may be tried again.
  package func noteResult(of address: String) {
    self.uses.withLock { uses in
      if uses[address]?.tried.isEmpty == false { uses[address]?.tried = [] }
    }
  }

  /// Releases the connections to all other addresses.
  package func keepConnections(to addresses: [String]) {
    let former: [String: Use] = self.uses.withLock { uses in
      exchange(&uses, with: uses.filter { addresses.contains($0.key) })
    }
    // A connection is closed outside the lock.
    extendLifetime(former)
  }

  /// Leaves this connection, unless an earlier call has done so.
  func leave(_ connection: ClientConnection?, to address: String) {
    self.uses.withLock { uses in
      guard let connection, uses[address]?.connection === connection else { return }
      uses[address]?.connection = nil
      uses[address]?.tried.insert(connection.number)
    }
  }

  /// Returns a connection that has admitted the call; `nil` if the address is not valid.
  ///
  /// Only the transport's thread calls this, so calls that begin together open one connection.
  func connection(to address: String, isPoll: Bool, of transport: TCPTransport)
    -> ClientConnection?
  {
    let use: Use = self.uses.withLock { $0[address] } ?? Use()
    if let connection = use.connection, connection.admit(isPoll: isPoll) { return connection }
    let open: [ClientConnection] = transport.clientConnections.withLock { $0.all(to: address) }
    var next: ClientConnection? = open.first {
      !use.tried.contains($0.number) && $0.admit(isPoll: isPoll)
    }
    if next == nil {
      next = transport.openClientConnection(to: address)
      _ = next?.admit(isPoll: isPoll)
    }
    let tried: Set<Int> = use.tried.intersection(open.map(\.number))
    self.uses.withLock { $0[address] = Use(connection: next, tried: tried) }
    return next
  }
}
