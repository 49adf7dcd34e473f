package import RaftCluster
import RaftSockets

extension ClusterError {
  /// The stated cause, or else the one in the text of a transport, or of release 0.4.0 and earlier.
  package var cause: Cause? {
    if let name = self.causeName { return Cause(rawValue: name) }
    let phrases: KeyValuePairs<String, Cause> = [
      ConnectionSecurity.failurePrefix: .encryption, "the request came too late": .tooLate,
      "the query did not end within": .slowQuery, "no leader": .noLeader,
    ]
    return phrases.first { self.message.contains($0.key) }?.value
  }
}
