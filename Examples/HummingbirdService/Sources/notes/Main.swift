import Hummingbird
import Logging
import RaftService
import ServiceLifecycle

/// One of three servers that keep notes together; its number is the argument.
@main struct Main {
  static func main() async throws {
    guard let number = CommandLine.arguments.last.flatMap(Int.init), 1...3 ~= number else {
      return print("usage: notes 1, notes 2 or notes 3")
    }
    let (host, port): (String, Int) = ("127.0.0.1", 18100 + number)
    let tokenCheck = try TokenCheck(host: host, port: port)
    let logger = Logger(label: "notes")
    let peers = (1...3).map { "127.0.0.1:1710\($0)" }
    let server = try await RaftServer(
      Notebook(), at: peers[number - 1], in: "notes-\(number)", peers: peers
    ) { $0.logger = NodeLogger(logger) }
    let web = Application(
      router: makeRouter(for: server, behind: tokenCheck),
      configuration: .init(address: .hostname(host, port: port)), logger: logger)
    try await server.runUntilTerminated(alongside: ServiceGroup(services: [web], logger: logger))
  }
}
