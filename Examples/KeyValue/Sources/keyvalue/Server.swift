import Raft
import RaftFiles
import RaftHTTP

/// One node with its stores, its network and its API.
struct Server: Sendable {
  let node: RaftNode<Table>
  private let lock: any FileLock
  private let network: Network
  /// The ports for the other nodes and for clients.
  let raftPort: HTTPServer
  let apiPort: HTTPServer

  init(id: NodeID, raftAddress: String, apiAddress: String, directory: String) async throws {
    let fileSystem = SystemFileSystem()
    let log = DiskLog(in: try Directory("\(directory)/log", on: fileSystem))
    let snapshots = DiskSnapshots(in: try Directory("\(directory)/snapshots", on: fileSystem))
    self.lock = try fileSystem.lock("\(directory)/lock")
    self.network = try Network()

    // Each write can add a file to the log, so it is compacted early.
    var configuration = Configuration()
    configuration.snapshotAfter = 100
    configuration.entriesKept = 10
    configuration.entriesKeptForPeers = 100
    self.node = try RaftNode(
      id: id, machine: Table(), logStore: log, snapshotStore: snapshots,
      transport: self.network.transport, configuration: configuration)

    self.raftPort = try await self.network.listen(at: raftAddress, for: self.node)
    let api = API(node: self.node, member: Member(id: id, address: "\(self.raftPort.address)"))
    self.apiPort = try await api.listen(at: apiAddress, on: self.network.loop)
  }

  /// Runs the node until it is shut down or fails, and then releases the ports and the directory.
  func run() async throws {
    do {
      try await self.node.run()
    } catch {
      await self.close()
      throw error
    }
    await self.close()
  }

  private func close() async {
    await self.apiPort.shutdown(within: .seconds(1))
    await self.raftPort.shutdown(within: .seconds(1))
    await self.network.close()
    self.lock.release()
  }
}
