import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftService
import RaftServing

extension KVServer {
  /// Waits with corrupt data until the others are a majority, and responds to probes meanwhile.
  ///
  /// - Throws: `CancellationError` if `stop` is kept first.
  func wait(
    _ wait: @escaping Rebuilder.Wait, of rebuilder: Rebuilder, on host: ServerRunner,
    until stop: Promise<ExitCode>, _ whenReady: @escaping @Sendable (Announcement) -> Void
  ) async throws {
    let result = try await HTTPClient.with(host.security.client(host.client)) { http in
      let addresses: @Sendable () async -> [String] = {
        let members = try? await KVClient(self.options.rebuildFrom, http: http).members()
        return (members ?? []).filter { $0.id != self.options.id }.map(\.address)
      }
      let ended = Promise<Void>()
      let probes = Task {
        // A short wait needs no port.
        guard await ended.value(within: .seconds(2)) == nil else { return }
        await host.standBy(as: self.options.id, until: ended, whenReady: whenReady) {
          rebuilder.obstacle ?? "the data is corrupt"
        }
      }
      let result = await stop.race {
        await outcome { try await wait(self.options.rebuildFrom.isEmpty ? nil : addresses) }
      }
      ended.fulfill(())
      await probes.value
      return result
    }
    guard let result else { throw CancellationError() }
    try result.get()
  }
}
