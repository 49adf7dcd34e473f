import Raft
import RaftCoordination
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftSimulator

@Suite("Scripted faults of simulated servers", .longRun, .serialized, .simulatesNodes)
struct ClusterScriptTests {
  @Test("Servers say that the only log of a bootstrap is lost, and then start anew", .exitsProcess)
  func lostBootstrap() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.cluster) { script in
        await script.runCluster { _ in
          let servers = script.cluster.servers
          for other in servers.dropFirst() {
            script.network.rules.add(
              .lose, of: .append, from: 1, to: other.id, .untilReleased, after: 0)
          }
          try await script.wait(until: "all know the cluster of node 1") {
            servers.allSatisfy { $0.process?.node.metrics.cluster != nil }
          }
          script.wipe(servers[0])
          _ = script.network.rules.release()
          try await script.wait(until: "all say that the bootstrap is lost") {
            servers.allSatisfy {
              $0.process?.server?.formation.waitReason?.hasPrefix("bootstrap lost") == true
            }
          }
        }
        try script.require(script.world.coverage.writesAcknowledged > 0, "a new cluster works")
      }
    }
  }

  @Test("Servers report a lost majority if only a removed one keeps its disk", .exitsProcess)
  func removedSurvivor() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.cluster) { script in
        await script.runCluster { run in
          let (leader, followers) = try await script.formed()
          _ = await run.request(.remove(followers[0].id), at: leader)?.value
          try await script.wait(until: "the removed server knows that it is removed") {
            followers[0].process?.node.metrics.removedAt != nil
          }
          script.wipe(leader)
          script.wipe(followers[1])
        }
        try script.require(script.world.coverage.majoritiesLost == 1, "both report the loss")
      }
    }
  }

  @Test("A copy that the network makes of a rejected removal may succeed", .exitsProcess)
  func duplicatedRemoval() async {
    await #expect(processExitsWith: .success) {
      // The leader must reach a follower again before the copy gives up.
      var configuration = Configuration()
      configuration.appendTimeout = .milliseconds(50)
      (configuration.backoffMin, configuration.backoffMax) = (.milliseconds(10), .milliseconds(20))
      ScriptedRun.play(.cluster, configuration: configuration) { script in
        await script.runCluster { run in
          let (leader, followers) = try await script.formed()
          let (leaving, staying) = (followers[0], followers[1])
          var isRemoved: Bool { leaving.process?.node.metrics.removedAt != nil }
          // The network draws the delay of a copy, and an early one is rejected like its original.
          for _ in 1...30 where !isRemoved {
            script.network.change(between: leader.id, and: staying.id) { $0.isCut = true }
            script.network[leaving.id, leader.id].duplicatesPerMille = 1000
            await script.world.sleep(for: 50 * milliseconds)
            let error = await run.request(.remove(leaving.id), at: leaving)?.value
            try script.require(error?.mayHaveTakenEffect == false, "the removal is rejected")
            script.network.heal()
            await script.world.sleep(for: 1000 * milliseconds)
          }
          try script.require(isRemoved, "a copy removes the server")
        }
      }
    }
  }

  @Test("Each disk can be replaced when all servers are ready", .exitsProcess)
  func replacements() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.cluster) { script in
        await script.runCluster { run in
          _ = try await script.formed()
          run.toReplace = script.cluster.servers
          try await script.wait(until: "all disks are replaced") {
            script.world.coverage.wipes == 3
          }
        }
        try script.require(script.world.coverage.majoritiesLost == 0, "the cluster works")
      }
    }
  }

  @Test("A follower whose disk is rolled back is refilled", .exitsProcess)
  func rollback() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.cluster) { script in
        await script.runCluster { _ in
          // An attempt ends early if the follower is writing, and a new leader needs no refill.
          for _ in 1...30 where script.world.coverage.refills == 0 {
            let follower = try await script.formed().followers[0]
            script.network.rollbacks?.begin(at: follower)
            await script.world.sleep(for: 2500 * milliseconds)
          }
          try script.require(script.world.coverage.refills > 0, "the follower is refilled")
        }
      }
    }
  }

  @Test("The extension of a lease gets its response if the core applies it inline", .exitsProcess)
  func inlineExtension() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.effects) { script in
        await script.runCluster { _ in
          let process = try await script.formed().leader.process!
          let forwarding = process.server!.replica.forwarding
          try await forwarding.coordination.withLock("extended") { _ in
            let holders = try await forwarding.coordination.holders(of: "extended")
            let request = LeaseExtension(
              cluster: process.node.metrics.cluster, name: "extended", claim: holders[0].claim,
              lease: .seconds(15), isBusy: true)
            // The core applies an entry only while the worker is idle, as it mostly is here.
            for _ in 1...10 {
              await script.world.sleep(for: 50 * milliseconds)
              try script.require(await forwarding.respond(to: request), "the lease is extended")
            }
          }
        }
      }
    }
  }

  @Test("The recovery waits for a side effect that crashes have delayed by a minute", .exitsProcess)
  func interruptedSideEffect() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.cluster, needsApplication: true) { script in
        await script.runCluster { run in
          _ = try await script.formed()
          let deadline: Int64 = script.world.now + 120_000 * milliseconds
          var interrupted: (effect: Stamp, failures: UInt32)?
          while run.longRetryDelay ?? .zero <= script.world.profile.liveness {
            try script.require(script.world.now < deadline, "an effect is interrupted three times")
            await script.world.sleep(for: milliseconds)
            // The crashes aim at the oldest effect, so that its interruptions add up.
            guard let leader = script.cluster.leader,
              let application = leader.process?.server?.replica.forwarding.application,
              let (stamp, effect) = application.read(\.effects.first), effect.isBegun
            else { continue }
            // A new leader shows the interrupted attempt as begun until it has counted the failure.
            if let interrupted, interrupted == (stamp, effect.failures) { continue }
            interrupted = (stamp, effect.failures)
            script.cluster.crash(leader)
            script.cluster.start(leader)
          }
        }
      }
    }
  }

  @Test("A group on hosts is not taken for silent while a request is on its way", .exitsProcess)
  func delayedRequest() async {
    await #expect(processExitsWith: .success) {
      ScriptedRun.play(.hosted) { script in
        let run = HostedRun(script.simulation)
        for server in script.cluster.servers { script.cluster.start(server) }
        guard await script.simulation.found(), await run.settle("the start"),
          let leader = script.cluster.leader, let process = leader.process,
          let follower = script.cluster.servers.first(where: { $0 !== leader })
        else { throw ScriptedRun.Missed(description: "the group does not start") }
        // The append waits for the planned end of the pause, and a repetition overtakes it.
        let plannedEnd = script.world.now + 10_000 * milliseconds
        follower.pausedUntil = plannedEnd
        _ = try await NodeClient(number: 1, simulation: script.simulation).write([], at: process)
        await script.world.sleep(for: 10 * milliseconds)
        follower.pausedUntil = script.world.now
        try script.require(await run.settle("the pause"), "the group falls silent")
        try script.require(script.world.now >= plannedEnd, "the run waits for the append")
      }
    }
  }
}
