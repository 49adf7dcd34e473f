import RaftService

/// The application that is aged, in memory or on SQLite.
///
/// The library has separate calls for the two kinds of machine. This protocol names those that differ,
/// so that one ``Workload`` serves both.
protocol CounterApplication: RaftApplication where Event == Int, Effect == Delivery {
  associatedtype Write: WriteOperation<Self> where Write.Response == Bool
  associatedtype Replica: StateMachine & RaftApplication
  where Replica.Command == AnyOperation<Self>, Replica.Event == Int, Replica.Effect == Delivery

  /// The operation that makes a change.
  static func operation(_ change: Change) -> Write

  /// Opens a server whose machine is in the directory.
  static func server(in directory: String, _ start: ServerStart) async throws -> RaftServer<Replica>

  /// Opens a host.
  static func host(
    at address: String, in directory: String, peers: [String],
    configure: (inout RaftHostOptions) -> Void
  ) async throws -> RaftHost<Replica>

  /// Queries the counters at a server.
  static func counters(at server: RaftServer<Replica>, _ consistency: ReadConsistency) async throws
    -> Counters

  /// Queries the counters through a client.
  static func counters(through client: RaftClient<Replica>) async throws -> Counters

  /// Observes the counters at a server.
  static func observeCounters(at server: RaftServer<Replica>) -> ObservedValues<Counters>
}
