import RaftCommandLine
import RaftSockets
import Testing

@testable import RaftServing

@Suite("Where a server listens, and where others reach it")
struct ServedAddressTests {
  private static let help = Help(
    summary: "", options: Help.Option.server(data: ""), examples: [])

  private static func served(_ words: String...) throws -> ServedAddress {
    try #require(try Arguments(words, for: "serve", Self.help)).servedAddress("api")
  }

  @Test(
    "Others get the advertised address, or the one listened at, with the real port",
    arguments: [
      (["--api-addr=10.0.0.1:80"], "10.0.0.1:7"),
      (["--api-addr=node1:0"], "node1:7"),
      (["--api-addr=0.0.0.0:80", "--advertise-api-addr=node1:90"], "node1:90"),
      (["--api-addr=[::]:0", "--advertise-api-addr=node1:0"], "node1:7"),
    ])
  func announced(words: [String], reported: String) throws {
    let arguments = try #require(try Arguments(words, for: "serve", Self.help))
    #expect(String(describing: try arguments.servedAddress("api").announced(from: 7)) == reported)
  }

  @Test(
    "All addresses of a machine are none that others can connect to",
    arguments: ["0.0.0.0:80", "[::]:80", "[::ffff:0.0.0.0]:80"])
  func unspecified(address: String) throws {
    #expect(throws: UsageError.self) { try Self.served("--api-addr", address) }
    #expect(throws: UsageError.self) {
      try Self.served("--api-addr", "10.0.0.1:80", "--advertise-api-addr", address)
    }
    #expect(
      try Self.served("--api-addr", address, "--advertise-api-addr", "a:1").advertised != nil)
  }

  @Test("A machine's own name that leads to the machine alone is warned of, and localhost is not")
  func warnings() throws {
    let name = try Self.served("--api-addr", "node1:80")
    let found = ServedAddress.warnings((name, "127.0.1.1:80"), (name, "127.0.1.1:81"))
    #expect(found.count == 1)
    #expect(found.first?.hasPrefix("node1 is 127.0.1.1 on this machine") == true)
    #expect(ServedAddress.warnings((name, "10.0.0.1:80")) == [])
    let advertised = try Self.served("--api-addr", "node1:80", "--advertise-api-addr", "a:1")
    #expect(ServedAddress.warnings((advertised, "127.0.1.1:80")) == [])
    for own in ["localhost:80", "127.0.0.1:80", "[::1]:80"] {
      #expect(ServedAddress.warnings((try Self.served("--api-addr", own), "127.0.0.1:80")) == [])
    }
  }

  @Test("Several addresses stand with commas between, and none is a mistake")
  func several() throws {
    func addresses(_ text: String) throws -> [SocketAddress]? {
      try #require(try Arguments(["--api-addr", text], for: "serve", Self.help))
        .addresses("api-addr")
    }
    #expect(try addresses("a:1,b:2, c:3,")?.map(\.description) == ["a:1", "b:2", "c:3"])
    #expect(throws: UsageError.self) { try addresses(",") }
    #expect(throws: UsageError.self) { try addresses("a:1,b") }
  }
}
