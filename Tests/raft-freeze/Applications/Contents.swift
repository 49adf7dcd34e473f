/// The state of a journal.
struct Contents: Codable, Sendable, Equatable {
  var lines: [Line]
  /// What else the state holds: the ``Details`` in memory, and the values that SQL has drawn.
  var extras: [String]
}
