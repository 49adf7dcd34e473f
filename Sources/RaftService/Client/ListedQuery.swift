package import Raft
package import RaftCluster

/// A query that a client has sent, with its entry in the application's `operations`.
package struct ListedQuery: Sendable {
  package let operation: any RaftOperation
  let entry: ListedOperation
  /// Whether its result is decoded once, so that the error can name a type that cannot read what it writes.
  ///
  /// That takes as long as encoding it. A batch leaves it out, since a client repeats a query in a call of its own
  /// if it cannot decode the result.
  let readsResultBack: Bool

  /// The name under which it is measured.
  package var callName: CallName { self.entry.callName }

  /// The result as the client gets it; the types must be those of the operation.
  package func bytes<Response: Sendable>(of result: Result<Response, some Error>)
    throws(ClusterError) -> [UInt8]
  {
    do {
      return switch result {
      case .success(let response):
        try self.entry.results.bytes(of: response, readsBack: self.readsResultBack)
      case .failure(let error): try self.entry.results.bytes(ofFailure: error)
      }
    } catch {
      throw ClusterError(.invalid, "the response of \(self.entry.type) cannot be encoded")
    }
  }

  /// The error if the operation is listed, but is no query of this machine.
  package func unknown(to machine: Any.Type) -> ClusterError {
    .unknownQuery(self.entry.name, of: machine)
  }
}

extension ClusterError {
  static func unknownQuery(_ name: String, of machine: Any.Type) -> ClusterError {
    ClusterError(.unsupported, "\(machine) has no query '\(name.prefix(100))'")
  }
}
