import Raft
import RaftSimulator
import TestPace
import Testing

@Suite("Planted bugs in what members say about themselves", .longRun, .serialized, .simulatesNodes)
struct MemberStatusTests {
  @Test("A version that is raised without the support of all members is found", .exitsProcess)
  func version() async {
    await #expect(processExitsWith: .success) {
      let evidence = MemberStatusTests.finding { $0?.machineVersion = .max }
      #expect(evidence?.contains("never ran") == true)
    }
  }

  @Test("A leader that trusts its wrong clock is found", .exitsProcess)
  func clock() async {
    await #expect(processExitsWith: .success) {
      let evidence = MemberStatusTests.finding { $0 = nil }
      #expect(evidence?.contains("ahead of all clocks") == true)
    }
  }

  /// The first violation in seeds that have both mixed versions and a wrong clock.
  static func finding(_ change: @escaping @Sendable (inout MemberStatus?) -> Void) -> String? {
    SimulatedExecutor.install()
    return Seeds.first(
      with: "a violation", where: { $0 % 12 == 1 },
      { seed in
        let scenario = Scenario(seed: seed, of: .nodes, steps: 5000)
        return NodeSimulation(scenario, interposer: Falsifier(change: change)).run()
          .violation?.evidence
      })
  }
}

private struct Falsifier: NodeInterposer {
  let change: @Sendable (inout MemberStatus?) -> Void

  func transport(_ base: any Transport, of id: NodeID) -> any Transport {
    WrappingTransport(base) { connection, _ in Connection(base: connection, falsifier: self) }
  }

  struct Connection: ForwardingConnection {
    let base: any PeerConnection
    let falsifier: Falsifier

    func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
      -> AppendResponse
    {
      var response = try await self.base.append(request, within: limit)
      self.falsifier.change(&response.status)
      return response
    }
  }
}
