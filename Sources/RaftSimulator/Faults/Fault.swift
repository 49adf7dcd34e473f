/// A fault that can be injected into a cluster of engines.
enum Fault: Hashable, Sendable {
  // Of the network.
  case split
  case splitOneWay
  case isolate
  case bridge
  case cutOneLink
  case brokenConnections
  case heal
  case hold
  case slowLinks
  case unleash
  case weather
  // Of nodes.
  case crash
  case crashLeader
  case crashAll
  case crashDuringChange
  case wipe
  case pause
  case pauseLeader
  case stallDisk
  case stallLeaderDisk
  case drift
  // Of operators.
  case election
  case snapshot
  case transfer
  case membership
  case rebuild
  // Sequences of ordinary faults in an unlucky order.
  case returningMember
  case divergingTail
  case deafLeader
  /// All faults end for a while; then one of the sequences above runs alone.
  case respite
}
