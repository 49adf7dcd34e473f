import Raft

/// Chooses the version of the state machine with which each node starts, and checks the rules of
/// versions.
struct MachineVersionTracker {
  /// The highest version in any log.
  private(set) var inForce = 1
  /// The highest version that each node ever ran.
  private var newest: [NodeID: Int] = [:]

  /// The version for a start: mostly an upgrade, sometimes none, sometimes a rollback that comes too
  /// late.
  ///
  /// Without a random number, from 0 to 9, it is a version that never pauses.
  mutating func version(for id: NodeID, rolling roll: Int?) -> Int {
    let version = roll.map { max(1, self.inForce + min($0 - 1, 1)) } ?? SimulatedMachine.version
    self.newest[id] = max(self.newest[id] ?? 1, version)
    return version
  }

  /// What is wrong with a membership that a node stores.
  mutating func check(_ membership: Membership) -> Finding? {
    let version = membership.terms.machineVersion
    guard version > self.inForce else { return nil }
    self.inForce = version
    return membership.members.first { $0.role == .replica && self.newest[$0.id] ?? 1 < version }
      .map {
        Finding(.soundCommands, "version \(version) is raised, which node \($0.id) never ran")
      }
  }

  /// What is wrong with applying a command on a node that supports this version.
  static func check(_ command: SimulatedCommand, in context: ApplyContext, supported: Int)
    -> Finding?
  {
    guard command.version > context.version || context.version > supported else { return nil }
    return Finding(
      .stateMachineSafety,
      "a node of version \(supported) applied \(context.logID), which needs version "
        + "\(command.version), under version \(context.version)")
  }
}
