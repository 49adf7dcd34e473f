#if !BEFORE_0_3
import RaftService

/// A server with its one replica, or a host with a replica of each group.
protocol ReplicaHolder<Machine>: Sendable {
  associatedtype Machine: StateMachine

  /// The names under which a ``Report`` has the replicas.
  static var groups: [String] { get }

  func replica(of group: String) async throws -> RaftServer<Machine>

  func shutdown() async
}

extension RaftServer: ReplicaHolder {
  static var groups: [String] { ["server"] }

  func replica(of group: String) -> RaftServer<Machine> { self }
}

extension RaftHost: ReplicaHolder {
  static var groups: [String] { ["acme", "globex"] }

  func replica(of group: String) async throws -> RaftServer<Machine> { try await self.group(group) }
}

extension Array where Element: ReplicaHolder {
  func replicas(of group: String) async throws -> [RaftServer<Element.Machine>] {
    var replicas: [RaftServer<Element.Machine>] = []
    for holder in self { replicas.append(try await holder.replica(of: group)) }
    return replicas
  }
}
#endif
