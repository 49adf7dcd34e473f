import RaftCommandLine

/// Why a request to the fleet failed.
enum ClientError: ExitCodeError, CustomStringConvertible {
  /// No server handled the request within the time limit.
  case outOfTime(last: String)
  /// The requested data does not exist.
  case notFound(String)
  /// A server rejected the content of the request.
  case rejected(String)

  /// The error as text.
  var description: String {
    switch self {
    case .outOfTime(let last): "no server succeeded in time; last response: \(last.trimmed)"
    case .notFound(let reason), .rejected(let reason): reason.trimmed
    }
  }

  var code: ExitCode { if case .notFound = self { .noMatch } else { .failed } }
}

extension String {
  /// The text without its last line break.
  var trimmed: String { self.hasSuffix("\n") ? String(self.dropLast()) : self }
}
