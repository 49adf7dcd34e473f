internal import Raft
internal import RaftMemoryStore

/// Runs a cluster of real nodes on the stores under test.
///
/// Two nodes use those stores, and a third uses the library's stores in memory, so that snapshots
/// travel between both kinds.
public enum ClusterSuite {
  /// The cases.
  public static let cases: [StoreCase] = [
    Self.rule("Real nodes work on the stores, with a machine in memory", isDurable: false),
    Self.rule("Real nodes work on the stores, with a machine in a database", isDurable: true),
  ]

  private static func rule(_ name: String, isDurable: Bool) -> StoreCase {
    StoreCase(name, contract: ClusterTrial<TrialMachine, [Int]>.contract) { factory, limit in
      try await Self.run(on: factory, isDurable: isDurable, waitingAtMost: limit ?? .seconds(3600))
    }
  }

  private static func run<Factory: StoreFactory>(
    on factory: Factory, isDurable: Bool, waitingAtMost limit: Duration
  ) async throws {
    let locations: [NodeID: Factory.Place] = [
      1: try await factory.makePlace(), 3: try await factory.makePlace(),
    ]
    let memory = StorePair(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
    let databases: [NodeID: TrialDatabase] =
      isDurable ? [1: TrialDatabase(), 2: TrialDatabase(), 3: TrialDatabase()] : [:]
    let nodes = TrialNodes<TrialMachine>(
      waitingAtMost: limit,
      machine: { TrialMachine(in: databases[$0]) },
      stores: { id in
        guard let location = locations[id] else { return memory }
        return try await factory.openStores(at: location)
      })
    do {
      try await ClusterTrial(on: nodes, restarts: factory.retention == .acrossReopening).run()
    } catch {
      // The finding is more important than an error of these calls.
      for location in locations.values { try? await factory.removePlace(location) }
      throw error
    }
    for location in locations.values { try await factory.removePlace(location) }
  }
}
