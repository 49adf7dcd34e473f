package import Raft
package import RaftCluster

/// A query that a client has sent, with its entry in the application's `operations`.
package struct ListedQuery: Sendable {
  package let operation: any RaftOperation
  let entry: ListedOperation
  /// Whether the encoded result is decoded again as a check, so that an error can name a type that
  /// cannot decode its own encoding.
  ///
  /// The check takes as long as the encoding. Batches skip it, because a client that cannot decode
  /// a result repeats the query in an individual call.
  let readsResultBack: Bool

  /// The name under which the query appears in call metrics.
  package var callName: CallName { self.entry.callName }

  /// Encodes the query's result for the client.
  ///
  /// The response and error types must be those of `operation`.
  package func bytes<Response: Sendable>(of result: Result<Response, some Error>)
    throws(ClusterError) -> [UInt8]
  {
    var reason: String?
    switch result {
    case .success(let response):
      var writer = PayloadWriter(capacity: 24)
      writer.checksResponses = true
      writer.defersReadBack = !self.readsResultBack
      if self.entry.results.write(response, to: &writer) { return writer.bytes }
      reason = writer.rejection
    case .failure(let error):
      if let bytes = try? self.entry.results.bytes(ofFailure: error) { return bytes }
    }
    let detail: String = reason.map { ": \($0)" } ?? ""
    throw ClusterError(.invalid, "the response of \(self.entry.type) cannot be encoded\(detail)")
  }

  /// Returns the error for an operation that is listed, but is not a query of `machine`.
  package func unknown(to machine: Any.Type) -> ClusterError {
    .unknownQuery(self.entry.name, of: machine)
  }
}

extension ClusterError {
  static func unknownQuery(_ name: String, of machine: Any.Type) -> ClusterError {
    ClusterError(.unsupported, "\(machine) has no query '\(name.prefix(100))'")
  }
}
