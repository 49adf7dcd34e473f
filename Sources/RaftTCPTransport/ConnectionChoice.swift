internal import RaftConcurrency
internal import Synchronization

/// A client's connection with binary frames to one address.
///
/// It is closed when no ``ConnectionChoice`` and no call refers to it any more.
final class ClientConnection: Sendable {
  /// The most calls that may wait for events on one connection.
  ///
  /// The replies to more could together exceed what a server buffers for a connection.
  static let pollsMax: Int = 128

  let frames: FramePeerConnection
  /// Identifies the connection among those of its transport.
  let number: Int
  /// How many calls wait for events.
  let pollCount: Atomic<Int> = Atomic(0)
  /// How many calls have got a response.
  let responseCount: Atomic<Int> = Atomic(0)
  /// Whether a call has timed out while no other got a response; the connection is then avoided.
  let isSilent: Atomic<Bool> = Atomic(false)

  init(_ frames: FramePeerConnection, number: Int) {
    self.frames = frames
    self.number = number
  }

  deinit { self.frames.close() }

  /// Admits a call, unless the connection is silent or already has too many polls.
  ///
  /// An admitted poll is added to `pollCount`, and the caller must subtract it when it ends.
  func admit(isPoll: Bool) -> Bool {
    guard !self.isSilent.load(ordering: .relaxed) else { return false }
    guard isPoll, self.pollCount.add(1, ordering: .relaxed).newValue > Self.pollsMax else {
      return true
    }
    self.pollCount.subtract(1, ordering: .relaxed)
    return false
  }
}

/// Weak references to the connections that a transport's clients have open, by address.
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

/// Chooses the connection to each address for the calls of one group, or of a server without
/// groups.
///
/// With a load balancer, each connection to one address may lead to another host, and different
/// groups need different hosts. So a group that is redirected must not close its connection, which
/// other groups may be using. It moves to an open connection that it has not tried, and opens a new
/// one only when it has tried them all. A connection stays open as long as some group uses it.
package final class ConnectionChoice: Sendable {
  private struct Use {
    var connection: ClientConnection?
    /// The numbers of the connections that this group has left since its last successful request.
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
    // Keeps the former connections alive until here, so that they are closed outside the lock.
    extendLifetime(former)
  }

  /// Stops using this connection, unless the group has already moved on from it.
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
