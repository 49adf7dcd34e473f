import RaftEngine
import SensorFleetModel
import TestPace
import Testing

@Suite("Random commands in random order", .serialized)
struct RandomCommandsTests {
  /// A command that somebody could ask for now, sensible or not.
  private static func command(_ random: inout SeededGenerator, for fleet: FleetConfiguration)
    -> FleetCommand
  {
    let id = ServerID(UInt64(random.roll(7) + 1))
    let store = random.roll(20) == 0 ? "other" : "store-\(id)"
    let shard = random.pick(fleet.shards) ?? ShardAssignment(ShardID(0))
    let epoch = random.roll(10) == 0 ? Epoch(UInt64(random.roll(9))) : shard.epoch
    let by = random.roll(10) == 0 ? id : shard.primary ?? id
    switch random.roll(13) {
    case 0: return .register(id, zone: "z\(random.roll(3))", address: "a:\(id)", store: store)
    case 1, 2: return .started(id, store: store)
    case 3: return .lost(id, starts: fleet.server(id)?.starts ?? 0)
    case 4: return random.roll(3) == 0 ? .leave(id) : .balance
    case 5: return .shrink(shard.shard, epoch, by: by, without: random.pick(shard.inSync) ?? id)
    case 6:
      var parameters = PlacementParameters()
      parameters.replicas = random.roll(5)
      parameters.shardsInMotion = random.roll(4)
      return .setParameters(parameters)
    case 7: return .keep(days: random.roll(3) == 0 ? nil : random.roll(200) - 20)
    default:
      return .filled(shard.shard, epoch, by: by, shard.filling.first?.server ?? id)
    }
  }

  /// What must hold between one configuration and the next.
  private static func check(
    _ old: FleetConfiguration, _ new: FleetConfiguration, _ command: FleetCommand
  ) {
    for (before, after) in zip(old.shards, new.shards) {
      #expect(!after.inSync.isEmpty, "\(before) became \(after)")
      #expect(after.inSync == Set(after.inSync).sorted())
      #expect(after.epoch >= before.epoch)
      if after.epoch == before.epoch { #expect(after == before) }
      if after != before { #expect(after.epoch == before.epoch.next) }
      if let primary = after.primary {
        #expect(after.inSync.contains(primary))
        #expect(new.server(primary)?.isServing == true)
        // Only who was in sync takes over, or is so by this very command.
        if primary != before.primary, !before.inSync.contains(primary) {
          #expect(
            command
              == .filled(before.shard, before.epoch, by: before.primary ?? primary, primary))
        }
      } else {
        #expect(after.inSync.count == 1)
        #expect(after.filling.isEmpty)
      }
      #expect(
        (after.tenure == before.tenure)
          == (after.epoch == before.epoch
            || (after.primary == before.primary && after.tenure < after.epoch)))
      // Only who was in sync or filled is in sync.
      #expect(Set(after.inSync).isSubset(of: before.members))
      #expect(Set(after.inSync).isDisjoint(with: after.filling.map(\.server)))
    }
    if new.shardsInMotion > old.shardsInMotion {
      #expect(new.shardsInMotion <= new.parameters.shardsInMotion)
    }
    #expect(new.history.count <= FleetConfiguration.historyMax)
  }

  @Test(
    "The rules hold, and the same log gives the same assignment",
    arguments: 1...TestDepth.count(12, sample: 3))
  func invariants(seed: UInt64) async throws {
    var random = SeededGenerator(mixing: seed)
    var fleet = try ConfigurationTests.fleet(of: 5, shards: 9, replicas: Int(seed % 3) + 1)
    var copy = fleet
    var taken = 0
    for index in 200..<600 as Range<UInt64> {
      // Other tests have their turns in between.
      await Task.yield()
      let command = Self.command(&random, for: fleet)
      let before = fleet
      do throws(FleetRejection) {
        try fleet.apply(command, at: index)
        taken += 1
        Self.check(before, fleet, command)
      } catch {
        #expect(fleet == before)
      }
      try? copy.apply(command, at: index)
      #expect(copy == fleet)
      #expect(copy.digest == fleet.digest)
    }
    #expect(taken > 100)
  }
}
