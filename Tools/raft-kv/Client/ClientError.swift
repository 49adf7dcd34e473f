import RaftCommandLine

/// A request to the cluster failed, or its outcome is unknown.
enum ClientError: Error, Sendable {
  /// No server executed the request before the time limit; nothing was changed.
  case outOfTime(last: String)
  /// A write may or may not have taken effect.
  case outcomeUnknown(last: String)
  /// A server rejected the request for this reason.
  case rejected(String)
  /// The task was cancelled before anything was changed.
  case cancelled
}

extension ClientError: CustomStringConvertible {
  /// What happened, and what to do.
  var description: String {
    switch self {
    case .outOfTime(let last):
      "no leader did this in time, nothing was changed; last response: \(last)"
    case .outcomeUnknown(let last):
      "the write may or may not have taken effect: check before you retry; last response: \(last)"
    case .rejected(let reason): reason
    case .cancelled: "cancelled"
    }
  }
}

extension ClientError: ExitCodeError {
  var code: ExitCode {
    switch self {
    case .outcomeUnknown: .outcomeUnknown
    case .cancelled: .interrupted
    case .outOfTime, .rejected: .failed
    }
  }
}
