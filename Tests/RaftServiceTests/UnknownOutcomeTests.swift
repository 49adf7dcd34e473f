import Raft
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Requests that fail, but may have an effect")
struct UnknownOutcomeTests {
  @Test("A transfer that has begun may still succeed")
  func transfer() {
    #expect(ClusterError(TransferError.givenUp(2)).mayHaveTakenEffect)
    #expect(ClusterError(TransferError.replaced(by: 3)).mayHaveTakenEffect)
    #expect(!ClusterError(TransferError.noneHeard).mayHaveTakenEffect)
  }

  @Test("A response that cannot be decoded is no rejection")
  func emptyResponse() async {
    let client = OperatorClient(of: "server:7000", timeout: .seconds(1)) { _, _, _ in [] }
    await expectError(.outcomeUnknown) { try await client.changeRole(of: 2, toVoter: true) }
    await expectError(.outcomeUnknown) { try await client.removeEffect("1", in: nil) }
    await expectError(.unsupported) { _ = try await client.status() }
  }

  @Test("A host that has stopped cannot read the result of its change")
  func stoppedHost() async throws {
    try await Hosts.with { hosts in
      let host = try hosts[1]
      try await hosts.stop(NodeID(1))
      await expectError(.outcomeUnknown) { _ = try await host.readAfterChange(\.revision) }
    }
  }
}
