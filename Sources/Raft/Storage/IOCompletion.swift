/// How a log store reports that a write is durable or has failed.
///
/// Call one of its functions at most once, from any thread, before or after the store's method
/// returns. They return quickly.
public struct IOCompletion: Sendable {
  /// The write.
  public let io: IOID
  private let report: @Sendable (IOID, StorageError?) -> Void

  /// Makes a completion that reports to this closure.
  ///
  /// The library makes its own completions; use this initializer in tests of stores.
  public init(io: IOID, report: @escaping @Sendable (IOID, StorageError?) -> Void) {
    self.io = io
    self.report = report
  }

  /// Reports that the write and all before it are durable.
  public func flushed() {
    self.report(self.io, nil)
  }

  /// Reports that the write failed; afterwards the store must reject all further ones.
  public func failed(_ error: StorageError) {
    self.report(self.io, error)
  }
}
