#if SQLite
package import Raft
import RaftConcurrency

extension SQLiteStore: LoggingStore {
  var logger: NodeLogger { self.currentLogger.withLock { $0 } }

  /// Replaces the default logger by the node's.
  ///
  /// A logger that the application has chosen is kept, and only gains the node's fields, such as
  /// `group`.
  package func adopt(_ logger: NodeLogger) {
    self.currentLogger.withLock { current in
      if current.isProvisional {
        current = logger
        // A later logger of the node replaces this one too.
        current.isProvisional = true
      } else {
        current.fields.merge(logger.fields) { own, _ in own }
      }
    }
  }
}
#endif
