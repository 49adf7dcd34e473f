import RaftService
import RaftTesting

/// The cluster of the ``Episode`` in which callers retry their writes after hours.
///
/// The cluster of a run has a load, beside which hours cannot be skipped. This one has default options for keys, and
/// its servers stop, crash and lose their disks in between.
enum LateRetryCluster<Machine: JournalMachine> {
  private typealias Cluster = TestCluster<RaftServer<Machine>>

  /// Runs the episode, and throws the first broken promise.
  static func run(of plan: FaultRun) async throws {
    try await Cluster.run { directory in
      Machine.make(in: directory)
    } configure: {
      $1.configuration.snapshotAfter = plan.snapshotAfter
    } body: { cluster in
      var random: SeededGenerator = plan.generator(for: .lateRetries)
      let client: RaftClient<Machine> = cluster.client()
      // Each round repeats the writes of all former rounds, the first of them after up to 21 hours.
      for round in 1...4 {
        if round > 1 {
          try await Self.disturb(cluster, &random)
          try await cluster.advance(by: .seconds(3600 * random.draw(1...7)))
        }
        for number in 1...round {
          let command = Machine.command(JobRecord(kind: .work, job: Job(number: number)))
          let key: String = "order \(number)"
          _ =
            random.happens(oneIn: 2)
            ? try await client.write(command, key: key)
            : try await cluster[random.pick(cluster.ids)].write(command, key: key)
        }
        let numbers: [Int] = try await Machine.records(at: cluster.leader).map(\.job.number)
        guard numbers == Array(1...round) else {
          throw FaultRun.Violation("write doubled: retries after hours have given \(numbers)")
        }
      }
    }
  }

  private static func disturb(_ cluster: Cluster, _ random: inout SeededGenerator) async throws {
    let id: NodeID = random.pick(cluster.ids)
    try await random.happens(oneIn: 2) ? cluster.stop(id) : cluster.crash(id)
    try await random.happens(oneIn: 3) ? cluster.empty(id) : cluster.restart(id)
    try await cluster[id].waitUntilReady()
  }
}
