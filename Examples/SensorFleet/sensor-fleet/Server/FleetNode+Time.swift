import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import SensorFleetModel

/// A time that the clocks of a majority of the voters confirmed, in milliseconds since 1970.
struct FleetTime: Sendable {
  /// By how many milliseconds clocks may differ and still agree.
  static let tolerance: Int64 = 3000

  let confirmed: Int64
  var learnedAt = SteadyClock.now

  /// How far this server's clock is ahead; 0 within the tolerance.
  var skew: Int64 {
    let elapsed = Int64((SteadyClock.now - self.learnedAt) / .milliseconds(1))
    let skew = WallClock.now - (self.confirmed + elapsed)
    return abs(skew) > Self.tolerance ? skew : 0
  }

  /// The earliest of the clocks on which more than half of the voters agree; `nil` if there are none.
  static func agreed(_ clocks: [Int64], voters: Int) -> Int64? {
    let sorted = clocks.sorted()
    return zip(sorted, sorted.dropFirst(voters / 2)).first { $1 - $0 <= Self.tolerance }?.0
  }

  /// Whether the clocks are so far apart that the wrong one would have readings rejected or removed.
  static func areFarApart(_ clocks: [Int64]) -> Bool {
    (clocks.max() ?? 0) - (clocks.min() ?? 0) > 3_600_000
  }

  /// Describes a wrong clock.
  static func warning(of server: ServerID, skew: Int64) -> String {
    "\(ClockSkew(node: NodeID(server.rawValue), offset: .milliseconds(skew)))"
  }
}

/// Learns the fleet's time, so that no minority's clock removes, hides or rejects readings.
extension FleetNode {
  /// On the leader: the cluster's time, if a majority agrees with it now.
  ///
  /// The log needs a time also while clocks are in dispute, or older servers report none. Removing
  /// readings can wait.
  var clusterTime: Int64? {
    let time = self.node.majorityTime
    let metrics = self.node.metrics
    let received = self.lastContact.withLock { $0.filter { SteadyClock.now - $1 < Self.lostAfter } }
    guard let time, let membership = metrics.effectiveMembership.membership,
      membership.terms.libraryLevel >= 3,
      membership.isQuorum(where: { id in
        received[ServerID(id.rawValue)] != nil && !metrics.clockSkews.contains { $0.node == id }
      })
    else { return nil }
    return Int64(time.nanoseconds / 1_000_000)
  }

  /// Learns the time every second, and reports when this server's clock goes wrong.
  func keepTime(_ logger: NodeLogger) async {
    var wasWrong = false
    while (try? await ContinuousClock().sleep(for: .seconds(1))) != nil {
      await self.learnTime()
      let skew = self.host.clockSkew
      guard wasWrong != (skew != 0) else { continue }
      wasWrong.toggle()
      if wasWrong {
        logger.log(
          .warning, "clock skew detected", ["reason": FleetTime.warning(of: self.id, skew: skew)])
      } else {
        logger.log(.notice, "clocks agree again")
      }
    }
  }

  /// Takes the leader's time or, if it has none, compares the `Date` fields of the voters.
  ///
  /// Readings wait while this server has never learned the time, and clocks are far apart.
  func learnTime() async {
    var time = self.clusterTime
    if let leader = self.node.leader?.member, leader.id != self.member.id {
      time = try? await self.status(of: leader)?.root["cluster_time"].int64()
    }
    if time == nil {
      let voters = self.node.voterIDs.compactMap { self.node.member($0) }
      let clocks = await voters.concurrentMap { await self.status(of: $0)?.date ?? "" }
        .compactMap { try? TimestampReader().milliseconds($0, of: "Date") }
      time = FleetTime.agreed(clocks, voters: voters.count)
      if time == nil, clocks.count > voters.count / 2, !FleetTime.areFarApart(clocks) {
        self.hasComparedClocks.fulfill(true)
      }
    }
    guard let time else { return }
    self.host.state.withLock { $0.time = FleetTime(confirmed: time) }
    self.hasComparedClocks.fulfill(true)
  }
}
