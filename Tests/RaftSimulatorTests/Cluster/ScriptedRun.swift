import Raft
import TestPace
import Testing

@testable import RaftSimulator

/// A run of three servers whose only faults are those that a test causes.
struct ScriptedRun {
  let simulation: NodeRun

  var world: NodeWorld { self.simulation.world }
  var cluster: NodeCluster { self.simulation.cluster }
  var network: NodeNetwork { self.simulation.cluster.network }

  /// Plays a script under the simulator's checkers, and fails the test if one of them objects.
  ///
  /// The seeds only vary the timing, and a script must reach its case with each of them.
  ///
  /// - Parameter needsApplication: Whether to use only seeds in which commands set timers, publish
  ///   events and ask for side effects.
  static func play(
    _ kind: Scenario.Kind, configuration: Configuration = Configuration(),
    needsApplication: Bool = false, sourceLocation: SourceLocation = #_sourceLocation,
    _ script: @escaping @Sendable (ScriptedRun) async throws -> Void
  ) {
    SimulatedExecutor.install()
    var profile = NodeProfile()
    (profile.nodeCount, profile.clientCount, profile.configuration) = (3, 1, configuration)
    let seeds: [UInt64] = (1...100).filter {
      !needsApplication || Scenario(seed: $0, kind: kind).hasApplication
    }
    for seed in seeds.prefix(TestDepth.count(5, sample: 1)) {
      var scenario = Scenario(seed: seed, kind: kind, steps: 1)
      scenario.profile = .calm
      let executor = SimulatedExecutor(seed: seed)
      let world = NodeWorld(
        executor: executor, trace: NodeTrace(nil), scenario: scenario, profile: profile, guests: nil
      )
      let run = ScriptedRun(simulation: NodeRun(world: world, interposer: nil))
      let ending = executor.run(stepsMax: 2_000_000) { _ in
        run.cluster.checkInvariants()
        return world.violation == nil
      } body: {
        do { try await script(run) } catch { world.fail(.invariant, "\(error)") }
      }
      guard ending != .finished || world.violation != nil else { continue }
      Issue.record(
        "seed \(seed): \(world.violation?.evidence ?? "\(ending)")", sourceLocation: sourceLocation)
      return
    }
  }

  /// Causes faults while servers form their cluster and a client writes; the cluster must then
  /// recover as after random faults.
  func runCluster(_ faults: (ClusterRun) async throws -> Void) async {
    let run = ClusterRun(self.simulation)
    await run.run {
      do { try await faults(run) } catch { self.world.fail(.invariant, "\(error)") }
    }
  }

  struct Missed: Error, CustomStringConvertible {
    let description: String
  }

  /// Ends the script unless a condition holds.
  ///
  /// The testing library cannot tell to which test the tasks of a simulation belong.
  func require(_ isMet: Bool, _ what: String) throws {
    guard isMet else { throw Missed(description: "it is not true that \(what)") }
  }

  func wait(until what: String, _ isMet: () -> Bool) async throws {
    try self.require(await self.simulation.wait(for: "the state in which \(what)", isMet), what)
  }

  /// Waits until all servers vote and have applied the log, and the client has written.
  func formed() async throws -> (leader: NodeServer, followers: [NodeServer]) {
    try await self.wait(until: "the cluster works") {
      self.world.coverage.writesAcknowledged > 0 && self.simulation.isConverged
        && self.cluster.leader?.process?.node.metrics.committedMembership.membership?.voters.count
          == 3
    }
    let leader = self.cluster.leader!
    return (leader, self.cluster.servers.filter { $0 !== leader })
  }

  /// Starts a server again, with an empty disk.
  func wipe(_ server: NodeServer) {
    self.cluster.crash(server)
    server.replaceDisk()
    self.cluster.start(server)
  }
}
