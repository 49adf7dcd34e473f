import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

extension RaftHost {
  /// How many healthy replicas check each second that their files still exist.
  private static var fileChecksMax: Int { 64 }

  /// Has the replicas take turns checking that their files still exist, until the task is
  /// cancelled.
  func checkFiles() async {
    var due: [UInt64] = []
    var lacking: [UInt64: Instant] = [:]
    var watch = LossWatch(isOfSharedLog: true)
    while !Task.isCancelled {
      await self.clock.sleep(for: .seconds(1))
      let shared = self.store.missingFile
      if let error = await watch.check(shared.map(StorageError.lostFile), at: self.registry) {
        return self.failure.fulfill(error)
      }
      if due.isEmpty || shared != nil { due = self.replicas.all.map(\.log.group).sorted() }
      let next = due.suffix(shared == nil ? Self.fileChecksMax : .max)
      due.removeLast(next.count)
      for group in Set(lacking.keys).union(next).sorted() {
        let node = self.replicas[group]?.node
        // A quiescent replica would go on reporting a disk that has space again.
        if case .short? = node?.metrics.storageTrouble, self.store.shortage == nil {
          node?.hosting?.wake()
        }
        let isLacking = await node?.checkFiles(lacking: shared) != nil
        let since = lacking[group]
        let now = self.clock.now()
        lacking[group] = isLacking ? since ?? now : nil
        if isLacking, shared == nil, let since, since + LossWatch.delay <= now,
          self.options.server.repairsCorruption
        {
          self.replicas.noteLostFiles(of: group)
        }
        guard isLacking != (since != nil), let node, node.metrics.failure == nil else { continue }
        // The followers of a quiescent leader would not notice that it has stepped down.
        self.heartbeats.note(group, hasFailed: isLacking)
      }
    }
  }

  /// Keeps all replicas out of service while another cluster claims this server.
  func followRival() async {
    let problems = self.registry.node.watch(\.reportedProblems)
    while await problems.contains(where: { $0[.rivalCluster] != nil }) {
      var nodes: [RaftNode<Machine>] {
        self.replicas.all.compactMap { $0.server?.node }
      }
      // Poll, since a replica may start meanwhile. Only the registry stores the evidence, so the
      // replicas get just the description.
      while let rival = problems.latest[.rivalCluster] {
        for node in nodes where node.problems[.rivalCluster] == nil {
          node.report(ReplicaProblem(.rivalCluster, rival.description))
        }
        await self.clock.sleep(for: .milliseconds(250))
        guard !Task.isCancelled else { return }
      }
      for node in nodes { node.resolve(.rivalCluster) }
    }
  }
}
