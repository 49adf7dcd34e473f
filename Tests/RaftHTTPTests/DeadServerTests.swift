import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("Requests to a server that is down", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct DeadServerTests {
  private let loop = LoopPerTest.loop

  @Test("They share one attempt to connect, and reach the server when it is back")
  func sharedAttempt() async throws {
    // A port whose backlog is full drops further attempts, as a machine that is gone does.
    let port = try await Listener.bind(to: .loopback(port: 0), on: self.loop, backlog: 1) { _ in }
    try await self.loop.run { port.pauseAccepting() }
    var backlog: [AsyncConnection] = []
    while let connection = try? await AsyncConnection.connect(
      to: port.address, on: self.loop, within: .seconds(1).scaled)
    {
      backlog.append(connection)
    }
    let client = HTTPClient(
      on: self.loop, .init(connectTimeout: .seconds(1), connectionsPerServer: 2))
    let unreachable = await withTaskGroup(of: Bool.self) { group in
      for _ in 0..<2000 {
        group.addTask {
          do { _ = try await client.post("", to: port.address) } catch {
            if case HTTPClientError.unreachable = error { return true }
          }
          return false
        }
      }
      return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
    }
    #expect(unreachable == 2000)
    await port.close()
    for connection in backlog { await connection.close() }
    let server = try await HTTPServer.bind(to: port.address, on: self.loop) { _ in .text("back") }
    #expect(try await client.post("", to: server.address) == "back")
  }
}
