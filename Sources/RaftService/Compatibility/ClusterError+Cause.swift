package import RaftCluster
import RaftSockets

extension ClusterError {
  /// The stated cause, or else the one in the text of a transport, or of an earlier release.
  package var cause: Cause? {
    if let name = self.causeName { return Cause(rawValue: name) }
    let phrases: KeyValuePairs<String, Cause> = [
      ConnectionSecurity.failurePrefix: .encryption, "the request came too late": .tooLate,
      "the query did not end within": .slowQuery, "no leader": .noLeader,
      "a witness serves no clients": .witness, "belongs to another cluster than": .otherCluster,
      "the server's cluster ": .otherCluster,
    ]
    return phrases.first { self.message.contains($0.key) }?.value
  }
}
