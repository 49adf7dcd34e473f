import Raft
import RaftConcurrency
import SensorFleetModel

/// What this server lacks for a while: the network, room on its disk, or the right time.
///
/// For tests of faults: a server accepts such requests only if an option allows them.
final class InjectedFaults: Sendable {
  private let ends = Guarded<[ServerID: Duration]>([:])
  private let diskEnd = Guarded(Duration.zero)

  private static let clock = Guarded((shift: Int64(0), end: Duration.zero))

  /// Lets the wall clock of this process be wrong by so many milliseconds for this time.
  static func shiftClock(by shift: Int64, for time: Duration) {
    self.clock.withLock { $0 = (shift, SteadyClock.now + time) }
  }

  /// How many milliseconds are added to the wall clock now.
  static var clockShift: Int64 {
    self.clock.withLock { $0.shift != 0 && SteadyClock.now < $0.end ? $0.shift : 0 }
  }

  /// Sends nothing to these servers for this time.
  func cut(_ servers: [ServerID], for time: Duration) {
    let end = SteadyClock.now + time
    self.ends.withLock { ends in
      for server in servers { ends[server] = end }
    }
  }

  /// Takes no readings for this time, as if the disk were full.
  func fillDisk(for time: Duration) {
    self.diskEnd.withLock { $0 = SteadyClock.now + time }
  }

  /// Whether the disk counts as full now.
  var isDiskFull: Bool { self.diskEnd.withLock { SteadyClock.now < $0 } }

  /// Whether the connection to this server is cut now.
  func contains(_ server: ServerID) -> Bool {
    self.ends.withLock { $0[server].map { SteadyClock.now < $0 } ?? false }
  }
}

/// The system's clocks, with a wall clock that can be shifted.
struct ShiftedClock: NodeClock {
  func now() -> Instant { SystemClock().now() }
  func timestamp() -> Timestamp {
    Timestamp(nanoseconds: UInt64(clamping: WallClock.now) * 1_000_000)
  }
  func sleep(until deadline: Instant) async { await SystemClock().sleep(until: deadline) }
}

/// A transport whose connections can be cut.
struct CutTransport: Transport {
  let whole: any Transport
  let cuts: InjectedFaults

  var commandBytesMax: Int? { self.whole.commandBytesMax }

  func connection(to member: Member) -> any PeerConnection {
    CutConnection(
      peer: ServerID(member.id.rawValue), base: self.whole.connection(to: member),
      cuts: self.cuts)
  }
}

/// A connection to one server that can be cut.
private struct CutConnection: ForwardingConnection {
  let peer: ServerID
  let base: any PeerConnection
  let cuts: InjectedFaults

  func willSend() async throws(TransportError) {
    if self.cuts.contains(self.peer) { throw .unreachable("the way to \(self.peer) is cut") }
  }
}
