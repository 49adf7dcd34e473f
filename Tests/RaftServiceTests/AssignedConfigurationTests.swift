import Testing

@testable import RaftService

@Suite("A configuration that is assigned to a server or host")
struct AssignedConfigurationTests {
  @Test("It keeps a server's timeouts, unless it has its own", arguments: [false, true])
  func timeouts(isChosen: Bool) throws {
    var configuration = Configuration()
    (configuration.entriesKept, configuration.readTimeout) = (7, .milliseconds(300))
    if isChosen { configuration.electionTimeoutMin = .milliseconds(150) }
    let address = "127.0.0.1:1"
    let server = try ServerOptions(address, "d", peers: [address]) {
      $0.configuration = configuration
    }
    let host = try RaftHostOptions(address, "d", peers: [address]) {
      $0.configuration = configuration
    }
    for used in [server.configuration, host.configuration, host.server.configuration] {
      #expect(used.electionTimeoutMin == .milliseconds(isChosen ? 150 : 1000))
    }
    #expect(server.configuration.readTimeout == .milliseconds(300))
    #expect(server.configuration.entriesKept == 7 && host.configuration.entriesKept == 7)
  }
}
