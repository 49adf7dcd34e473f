/// A directed link from one server to another.
package struct DirectedLink: Hashable, Sendable {
  /// The sender.
  package let from: Int
  /// The receiver.
  package let to: Int

  /// Creates the way between two servers.
  package init(from: Int, to: Int) {
    (self.from, self.to) = (from, to)
  }
}
