import Synchronization

/// A number of bytes that many users share.
///
/// A user may grow only while it holds less than is ``free``. So one user gets at most half, several
/// get equal parts, and something is always left for the next one.
package final class Budget: Sendable {
  package let size: Int
  private let used = Atomic(0)

  package init(_ size: Int) {
    self.size = size
  }

  /// The bytes that nobody holds; negative if the budget is exceeded.
  package var free: Int { self.size - self.used.load(ordering: .relaxed) }

  /// Notes that a user holds so many more bytes, or fewer.
  package func add(_ count: Int) {
    if count != 0 { self.used.wrappingAdd(count, ordering: .relaxed) }
  }

  /// The most that one queue may hold; a write waits in two, which must leave room for others.
  package var share: Int { self.free / 2 }
}
