package import RaftCluster

/// A state machine whose queries run on a database, concurrently with its commands.
///
/// It lets `ClientFrontend` serve SQLite machines without importing their module. The `server`
/// argument of each function is a `RaftServer` of the conforming machine.
package protocol DatabaseMachine: SendableMetatype {
  /// The application that lists the machine's queries, if there is one.
  static var queryApplication: (any RaftApplication.Type)? { get }

  /// Waits until the server can limit the work of a client's command.
  static func prepareForCommand(at server: AnyObject, within limit: Duration)
    async throws(ClusterError)

  /// Runs a client's query, and returns the bytes of its result.
  static func respond(
    to query: ListedQuery, at server: AnyObject, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws(ClusterError) -> [UInt8]

  /// Runs the queries of a batch on the local database, without a read barrier, and ends the batch.
  ///
  /// The results in the batch's reply are valid only if ``isIntact(at:)`` is true afterwards.
  static func run(_ batch: QueryBatch, at server: AnyObject, within limit: Duration) async

  /// Returns whether the pages that queries have read so far were free of corruption.
  static func isIntact(at server: AnyObject) -> Bool
}
