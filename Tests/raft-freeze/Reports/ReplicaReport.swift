#if !BEFORE_0_3
import RaftCoordination
import RaftService

/// What a program can read of one replica, without a write.
///
/// Timers are missing, since releases before 0.6.0 cannot list them. They show when they fire.
struct ReplicaReport: Codable, Sendable, Equatable {
  struct Effect: Codable, Sendable, Equatable {
    var id: String
    /// `nil` if the effect cannot be decoded.
    var text: String?
    var failureCount: Int
  }

  var contents: Contents
  /// The fencing token of each lock that is held.
  var locks: [String: UInt64] = [:]
  /// The shared configuration: the key, the value and the version of each entry.
  var settings: [String]
  var effects: [Effect] = []
  var events: [String] = []

  init<Kind: Journal>(of _: Kind.Type, at server: RaftServer<Kind.Machine>) async throws {
    self.contents = try await Kind.contents(at: server)
    self.settings = try await server.coordination.entries(under: "").entries.map { entry in
      "\(entry.key) \(entry.value) \(entry.version)"
    }
    for round in Round.allCases {
      self.locks[round.lock] = try await server.coordination.holders(of: round.lock).first?.token
    }
    guard let actions = server as? any Actions else { return }
    self.effects = try await actions.effects()
    self.events = try await actions.pastEvents()
  }
}
#endif
