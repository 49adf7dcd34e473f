import Raft
import RaftSimulator
import TestPace
import Testing

@Suite("Planted bugs in stores and transports", .longRun, .serialized, .simulatesNodes)
struct PlantedBugTests {
  @Test("A log store that reports entries before they are durable is found", .exitsProcess)
  func earlyReports() async {
    await #expect(processExitsWith: .success) {
      #expect(PlantedBugTests.firstFinding(EarlyStores()) != nil)
    }
  }

  @Test("A transport that responds for peers that it did not reach is found", .exitsProcess)
  func inventedResponses() async {
    await #expect(processExitsWith: .success) {
      #expect(PlantedBugTests.firstFinding(InventiveTransports()) != nil)
    }
  }

  @Test(
    "A transport that gives a follower's read the response to an earlier one is found",
    .exitsProcess)
  func staleReads() async {
    await #expect(processExitsWith: .success) {
      #expect(PlantedBugTests.firstFinding(ForgetfulTransports()) == .linearizability)
    }
  }

  /// The first violation in some seeds.
  static func firstFinding(_ interposer: any NodeInterposer) -> Property? {
    SimulatedExecutor.install()
    return Seeds.first(with: "a violation by \(type(of: interposer))") { seed in
      let scenario = Scenario(seed: seed, of: .nodes, steps: 30_000)
      var profile = NodeProfile(of: scenario)
      profile.isStreaming = false
      // Many messages, each of which may get a wrong response.
      profile.configuration.commitNoticeDelay = .zero
      // Slow disks, so that much is lost at a crash.
      profile.diskLatency = 1_000_000...60_000_000
      let report = NodeSimulation(scenario, profile: profile, interposer: interposer).run()
      return report.violation?.property
    }
  }
}

private struct EarlyStores: NodeInterposer {
  func logStore(_ base: any LogStore, of id: NodeID) -> any LogStore {
    WrappedLogStore(base, reporting: .tooEarly)
  }
}

private struct InventiveTransports: NodeInterposer {
  func transport(_ base: any Transport, of id: NodeID) -> any Transport {
    WrappingTransport(base) { connection, _ in InventiveConnection(base: connection) }
  }
}

private struct InventiveConnection: ForwardingConnection {
  let base: any PeerConnection

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    do throws(TransportError) {
      return try await self.base.append(request, within: limit)
    } catch {
      guard let last = request.entries.last?.lastLogID else { throw error }
      // As the peer would say it: a response of nobody in particular counts for nothing.
      return AppendResponse(
        outcome: .matched(through: last), incarnation: request.contact.receiverIncarnation)
    }
  }
}
