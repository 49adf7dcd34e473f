import Foundation
import RaftHTTP
import RaftService
import Testing

@testable import jobs

@Suite("The requests of clients")
struct ServerTests {
  @Test(
    "Names that are no file names are rejected before they get into the log",
    arguments: ["", "..", "a/b", "A", "é", String(repeating: "a", count: 65)])
  func rejects(_ name: String) throws {
    let commands: [JobQueue.Command] = [
      .add(name: name, work: ""), .take(worker: name, milliseconds: 1),
      .add(name: "a", work: .init(repeating: " ", count: 1025)),
    ]
    for command in commands {
      #expect(throws: ClusterError.self) { try JobQueue.validate(command) }
    }
    try JobQueue.validate(.add(name: "a-1", work: ""))
  }

  @Test("A server responds in JSON, and a worker that gets no job leaves no trace in the log")
  func responses() async throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "server-\(UUID())").path
    defer { try? FileManager.default.removeItem(atPath: directory) }
    let server = try await RaftServer(id: 1, machine: JobQueue(), at: "127.0.0.1:0", in: directory)
    async let end: Void = server.run()
    try await server.node.bootstrapOnce(with: [server.member])
    try await server.node.wait(for: .servingLeader, within: .seconds(10))

    func post(_ body: String) async -> HTTPResponse {
      await respond(HTTPRequest(.post, "/commands", body: Array(body.utf8)), by: server)
    }
    let take = #"{"take":{"worker":"a","milliseconds":60000}}"#
    let last = server.node.metrics.lastLogID
    #expect(await post(take).text == #"{"empty":{}}"#)
    #expect(server.node.metrics.lastLogID == last)
    #expect(await post(#"{"add":{"name":"j","work":"w"}}"#).text == #"{"done":{}}"#)
    #expect(await post(take).status == .ok)
    #expect(await post(take.replacing("a\"", with: "b\"")).text == #"{"empty":{}}"#)
    #expect(await post(#"{"add":{"name":"J","work":"w"}}"#).status == .badRequest)
    #expect(await post("{}").status == .badRequest)
    #expect(await respond(HTTPRequest(.get, "/"), by: server).status == .notFound)

    let list = await respond(HTTPRequest(.get, "/jobs"), by: server)
    let jobs = try JSONDecoder().decode([JobQueue.Job].self, from: Data(list.body))
    #expect(jobs.map(\.lease?.worker) == ["a"])
    await server.shutdown()
    try await end
  }
}
