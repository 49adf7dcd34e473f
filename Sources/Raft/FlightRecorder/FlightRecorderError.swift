/// Why a node's flight recording could not be returned or written.
@nonexhaustive
public enum FlightRecorderError: Error, Hashable, Sendable {
  /// The configuration turns the recorder off.
  case switchedOff
  /// The node has not read its stores yet, or could not, so it has recorded nothing.
  case notStarted
  /// The node records in this file, which therefore is a recording already.
  case inUse(path: String)
  /// The system cannot write the file, for this reason.
  case unwritable(path: String, reason: String)
}

extension FlightRecorderError: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .switchedOff:
      "this node records nothing: set Configuration.flightRecords to more than 0"
    case .notStarted:
      "the node has nothing recorded yet: run it, and try again when its stores are read"
    case .inUse(let path):
      "\(path) is the file that the node records in: read it as it is, or name another one"
    case .unwritable(let path, let reason):
      "the recording cannot be written to \(path): \(reason); check the directory and the disk"
    }
  }
}
