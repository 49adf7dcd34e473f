import Raft
import RaftSessions

/// Removes keys whose time is over.
///
/// Keys end by a command in the log, so servers remove them at the same index. A key stays up to a
/// quarter of a second longer than it should, and longer where there is no leader, or where many end at
/// once.
enum KeyExpiry {
  private static let pause: Duration = .milliseconds(250)

  /// Writes such commands while the node leads, until the task is cancelled.
  static func run(
    on node: RaftNode<KVReplica>, _ versions: MemberVersions, _ logger: NodeLogger
  ) async {
    let clock = SystemClock()
    var waitReason: String?
    while !Task.isCancelled {
      if let now = node.clusterTime,
        let next = try? await node.inspect({ try? $0.map?.nextExpiry() }),
        next <= now.nanoseconds / 1_000_000
      {
        do throws(WriteError) {
          try await versions.raise()
          _ = try await node.write(.plain(.expire))
          continue
        } catch {
          if case .notEncodable(let reason) = error, reason != waitReason {
            waitReason = reason
            logger.log(.warning, "keys do not expire", ["reason": reason])
          }
        }
      }
      await clock.sleep(until: clock.now() + self.pause)
    }
  }
}
