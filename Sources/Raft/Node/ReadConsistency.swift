/// How current the state is that a read sees; see ``RaftNode/read(_:_:)``.
public struct ReadConsistency: Hashable, Sendable {
  /// How the leader makes sure that it leads; `nil` if it is not asked.
  let policy: ReadPolicy?

  /// What this node has applied so far, which may be old; no other node is asked.
  public static let local = ReadConsistency(policy: nil)

  /// Everything that was acknowledged before the read began, on any replica.
  ///
  /// A node that does not lead requests a read index from the leader, and waits until it is
  /// applied.
  public static let linearizable = ReadConsistency.linearizable(.readIndex)

  /// The same, where the leader makes sure in this way that it still leads.
  ///
  /// A node that does not lead can ask for ``ReadPolicy/readIndex`` and ``ReadPolicy/lease``. For
  /// ``ReadPolicy/custom(ageMax:ifStale:within:)`` it asks as for ``ReadPolicy/readIndex``, which
  /// is always fresh enough, and takes `within` for the timeout of the whole read.
  public static func linearizable(_ policy: ReadPolicy) -> ReadConsistency {
    ReadConsistency(policy: policy)
  }
}
