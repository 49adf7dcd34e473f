#if SQLite
package import Raft
import RaftConcurrency

extension SQLiteStore: LoggingStore {
  var logger: NodeLogger { self.currentLogger.withLock { $0 } }

  /// Replaces the default logger; one that the application has chosen only gets the fields, such as `group`.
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
