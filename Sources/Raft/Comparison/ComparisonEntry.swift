/// One of the two log entries by which the replicas of a server or group compare their states.
///
/// Hashing a large state takes long, so the position of a comparison and its result are separate entries.
@usableFromInline
package enum ComparisonEntry: Hashable, Sendable {
  /// Each replica keeps the state that it has here.
  case request
  /// Each replica compares the state that it has kept with the leader's.
  case digest(LoggedDigest)
}

/// The digest of the leader's state at a ``ComparisonEntry/request``.
@usableFromInline
package struct LoggedDigest: Hashable, Sendable {
  /// The index of the request.
  package let index: LogIndex
  package let value: UInt64
  /// Identifies the leader's version, the declarations of its state, and those of them that it does not encode.
  package let build: UInt64
  /// What the digest covers, so that a build with further fields can leave those out; `nil` if that is unknown.
  package let coverage: StateCoverage?

  package init(index: LogIndex, value: UInt64, build: UInt64, coverage: StateCoverage?) {
    self.index = index
    self.value = value
    self.build = build
    self.coverage = coverage
  }
}

/// Which parts of a `Codable` state went into its digest, and how.
package struct StateCoverage: Hashable, Sendable {
  /// A state with more keys makes them from its data, and is compared only between equal builds.
  package static let keyCountMax: Int = 512

  /// For each encoded property and case, a hash of the keys on the way to it.
  package var keys: Set<UInt32>
  /// A hash of the ways to the arrays whose order was ignored, which changes when one of them is renamed.
  package var unorderedArrays: UInt64

  package init(keys: Set<UInt32>, unorderedArrays: UInt64) {
    self.keys = keys
    self.unorderedArrays = unorderedArrays
  }
}
