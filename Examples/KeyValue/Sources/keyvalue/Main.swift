import Foundation
import Raft

@main struct Main {
  static func main() async {
    let arguments: [String] = CommandLine.arguments
    guard arguments.count == 5, let id = UInt64(arguments[1]) else {
      Self.log("usage: keyvalue ID RAFT_ADDRESS API_ADDRESS DIRECTORY")
      exit(64)
    }
    do {
      let server = try await Server(
        id: NodeID(id), raftAddress: arguments[2], apiAddress: arguments[3], directory: arguments[4]
      )
      async let running: Void = server.run()
      // The events end when the node stops.
      for await event in server.node.events() { Self.log("\(event)") }
      try await running
    } catch {
      Self.log("\(error)")
      exit(1)
    }
  }

  private static func log(_ line: String) {
    try? FileHandle.standardError.write(contentsOf: Data("\(line)\n".utf8))
  }
}
