import RaftCommandLine
import RaftService

/// How long a call is repeated: less than a key lasts, so that no write with a key is applied twice.
let retryLimit: Duration = ServerSettings.keyLifetime - .seconds(30)

/// Repeats a call while the cluster cannot serve it, as during an election.
///
/// - Parameters:
///   - activity: What the call does, for the message of a failure.
///   - call: Gets `true` if an earlier attempt has failed, and so may have taken effect.
/// - Throws: `Failure` after ``retryLimit``, or at once for an error that does not come from the cluster.
func retrying<Value>(
  _ activity: String, _ call: (_ isRepeated: Bool) async throws -> Value
) async throws -> Value {
  let clock = ContinuousClock()
  let deadline = clock.now + retryLimit
  var isRepeated = false
  while true {
    do {
      return try await call(isRepeated)
    } catch {
      let mayPass = error is ClusterError || error is CoordinationError
      guard mayPass, clock.now < deadline else {
        throw Failure(.failed, "\(activity) failed: \(error)")
      }
    }
    isRepeated = true
    try await clock.sleep(for: .milliseconds(100))
  }
}
