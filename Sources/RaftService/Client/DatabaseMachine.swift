package import RaftCluster

/// A machine whose queries run beside its commands, and not on the machine itself.
///
/// Each function gets a `RaftServer` of this machine.
package protocol DatabaseMachine: SendableMetatype {
  /// The application that lists its queries.
  static var queryApplication: (any RaftApplication.Type)? { get }

  /// Waits until the server can bound what a client's command costs.
  static func prepareForCommand(at server: AnyObject, within limit: Duration)
    async throws(ClusterError)

  /// Runs a client's query, and returns the bytes of its result.
  static func respond(
    to query: ListedQuery, at server: AnyObject, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws(ClusterError) -> [UInt8]

  /// Runs the queries of a batch on the database as it is, and ends the batch.
  ///
  /// The results that precede the batch's reply count only if the database ``isIntact(at:)`` afterwards.
  static func run(_ batch: QueryBatch, at server: AnyObject, within limit: Duration) async

  /// Whether the queries so far have read the right pages.
  static func isIntact(at server: AnyObject) -> Bool
}
