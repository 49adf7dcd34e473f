import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftStoreTesting
import Testing

@testable import RaftService

@Suite("A start decides whether its server may be rebuilt")
struct ServerStartTests {
  /// An application's file system that does not say where its links lead.
  private struct OpaqueFiles: ForwardingFileSystem {
    let base: any FileSystem = SimulatedFileSystem()

    func resolve(_ path: String) -> String? { nil }
  }

  private static func start(on files: any FileSystem, _ configure: (inout ServerOptions) -> Void)
    async throws -> ServerStart
  {
    var options = ServerOptions(address: "a:1")
    options.peers = ["a:1", "b:1", "c:1"]
    configure(&options)
    let start = try await ServerStart(1, in: "/data", on: files, FileStoreConfiguration(), options)
    await start.store.close()
    return start
  }

  @Test("Only a directory whose path can be resolved may be replaced")
  func links() async throws {
    #expect(try await Self.start(on: SimulatedFileSystem()) { _ in }.directory != nil)
    #expect(try await Self.start(on: OpaqueFiles()) { _ in }.directory == nil)
  }

  @Test("A server that the application rebuilds still may not bootstrap")
  func ownRebuilder() async throws {
    let start = try await Self.start(on: SimulatedFileSystem()) {
      ($0.repairsCorruption, $0.isRebuilding) = (false, true)
    }
    #expect(start.options.isRebuilding)
  }
}
