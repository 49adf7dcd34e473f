import Raft
import RaftFiles
import RaftService

/// The members of an accepted `/init` that waits for a majority, kept across restarts.
struct PendingBootstrap {
  private let path: String?

  /// The file in a data directory; a server without one keeps nothing.
  init(in directory: String?) {
    self.path = directory.map { FilePath.joining($0, "bootstrap") }
  }

  func begin(with members: [Member], on server: RaftServer<KVReplica>) async throws(BootstrapError)
  {
    guard try await !server.bootstrap(with: members), let path else { return }
    do { try SystemFileSystem().replaceFile(at: path, with: [UInt8](encoding: members)) } catch {
      throw .stopped(.storage(StorageError(.io, "\(error)")))
    }
  }

  /// Continues after a restart; the file is obsolete if the node has a log.
  func resume(on server: RaftServer<KVReplica>) async {
    guard let path, let members: [Member] = try? SystemFileSystem().readFile(at: path).decoded()
    else { return }
    if (try? await server.bootstrap(with: members)) != false, server.node.metrics.failure == nil {
      try? SystemFileSystem().remove(path)
    }
  }
}
