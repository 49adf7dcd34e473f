import Raft
import RaftCommandLine
import RaftFileStore

/// The subcommands that show the content of a log, and its corruption.
struct LogSubcommand {
  let options: DirectoryOptions

  /// Shows a summary.
  func inspect() throws(Failure) -> Report {
    let view = try self.options.open()
    defer { view.close() }
    let snapshot = try self.options.reading { () throws(StorageError) in
      try view.snapshots().compactMap(\.meta).max { $0.lastLogID < $1.lastLogID }
    }
    let output =
      switch self.options.format {
      case .table: view.log.table(startingAt: snapshot?.lastLogID)
      case .json: view.log.json(startingAt: snapshot?.lastLogID)
      }
    return Report(output: output, code: view.log.damage.isEmpty ? .done : .failed)
  }

  /// Reads all files, and shows the corruption.
  func verify() throws(Failure) -> Report {
    let view = try self.options.open()
    defer { view.close() }
    let log = try self.options.reading { () throws(StorageError) in try view.verifyLog() }
    let output =
      switch self.options.format {
      case .table: log.verdict
      case .json: log.json(startingAt: nil)
      }
    return Report(output: output, code: log.damage.isEmpty ? .done : .failed)
  }
}

extension DirectoryOptions {
  /// Opens the directory.
  ///
  /// - Throws: ``Failure`` with the reason if it cannot be used.
  func open() throws(Failure) -> FileStoreView {
    do throws(StorageError) {
      return try FileStoreView.open(directory: self.directory)
    } catch {
      throw Failure(error.kind == .io ? .failed : .unusable, error.message)
    }
  }

  /// Runs `body`, and converts its errors.
  func reading<Value>(
    _ body: () throws(StorageError) -> Value
  ) throws(Failure) -> Value {
    do throws(StorageError) {
      return try body()
    } catch {
      throw Failure(error.kind == .foreign ? .unusable : .failed, error.message)
    }
  }
}
