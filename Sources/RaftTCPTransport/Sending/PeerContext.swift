internal import Raft
internal import RaftSockets

/// The state that the lanes to one peer share; confined to their loop.
final class PeerContext {
  /// Whose messages the lanes carry.
  enum User {
    case node, host, client
  }

  let id: NodeID
  let address: SocketAddress
  let loop: EventLoop
  var user = User.node
  /// Whether the groups of a host, or the calls of a client, share the lanes.
  var isShared: Bool { self.user != .node }
  /// The longest body of a response; that to a call of a group may hold an entry.
  var responseBytesMax = 1 << 20
  let connectTimeout = Duration.seconds(3)
  /// The longest body of a frame that the peer accepts.
  private(set) var frameBytesMax = 1 << 20
  /// Whether the peer rejected frames at the last request.
  private(set) var speaksJSON: Bool
  private let shared: LoopConfined<SharedState>
  private let offersFrames: Bool
  private let security: ConnectionSecurity?
  private var nextUpgradeAttempt: ContinuousClock.Instant?

  /// The state that all peers of a transport share; confined to their loop.
  final class SharedState {
    var encoder = EntryEncoder()
    let log: ConnectionLog

    init(_ log: ConnectionLog) {
      self.log = log
    }
  }

  /// After how long a peer without frames is asked again: a newer version may have replaced it.
  private static let pause = Duration.seconds(2)

  init(
    _ id: NodeID, at address: SocketAddress, on loop: EventLoop,
    _ shared: LoopConfined<SharedState>, offersFrames: Bool, _ security: ConnectionSecurity?
  ) {
    self.id = id
    self.address = address
    self.loop = loop
    self.shared = shared
    self.offersFrames = offersFrames
    self.security = security
    self.speaksJSON = !offersFrames
  }

  /// Encrypts a new connection, so that only this member can respond.
  func secure(_ connection: Connection) {
    let member = self.user == .client ? nil : self.id.rawValue
    guard let channel = self.security?.connect(to: self.address, member: member) else { return }
    connection.secure(with: channel)
  }

  func encode(_ entries: [EntrySlice]) -> [UInt8] { self.shared.onLoop.encoder.encode(entries) }

  /// Counts and logs why a connection was rejected or ended.
  ///
  /// - Parameter isNews: Whether to log it; otherwise it is only counted.
  func report(_ reason: String, isNews: Bool = true) {
    self.shared.onLoop.log.note("the peer at \(self.address)", reason, isNews: isNews)
  }

  func noteFrames(bytesMax: Int) {
    self.speaksJSON = false
    self.frameBytesMax = bytesMax
  }

  func noteJSON() {
    if !self.speaksJSON { self.report("it does not support frames: messages are sent as JSON") }
    self.speaksJSON = true
    self.nextUpgradeAttempt = ContinuousClock.now.advanced(by: Self.pause)
  }

  /// Whether to ask a peer without frames again; `true` once in each interval.
  func shouldRetryUpgrade() -> Bool {
    guard self.offersFrames, let time = self.nextUpgradeAttempt, time <= ContinuousClock.now
    else { return false }
    self.nextUpgradeAttempt = ContinuousClock.now.advanced(by: Self.pause)
    return true
  }
}
