public import Raft
import RaftCluster
import RaftConcurrency
public import RaftFileStore

extension FileStore {
  /// Opens the directory of a server; its identity file is read before the node can allow repairs.
  @usableFromInline
  static func open(_ directory: String, of node: NodeID, repairs: Bool) async throws(StorageError)
    -> FileStore
  {
    var configuration = FileStoreConfiguration()
    configuration.correctsIdentity = repairs
    return try await self.open(directory: directory, node: node, configuration: configuration)
  }
}

/// Decides when a server that has lost a file gives up its data, so that it can be rebuilt.
struct LossWatch {
  /// For so long, an operator can put the file back.
  static let delay = Duration.seconds(15)

  /// If set, the server is an intact registry, which knows whether all groups work without its host.
  let isOfSharedLog: Bool
  private var since: Instant?
  /// The leaders that the last responses have named; the server learns of no new member any more.
  private var leaders: [String] = []

  init(isOfSharedLog: Bool = false) { self.isOfSharedLog = isOfSharedLog }

  /// The reason to stop, once the other voters work without this server.
  mutating func check<Machine>(_ lost: StorageError?, at server: RaftServer<Machine>) async
    -> StorageError?
  {
    let (now, metrics, options) = (server.node.clock.now(), server.node.metrics, server.options)
    self.since = lost == nil ? nil : self.since ?? now
    guard let lost, let since, since + Self.delay <= now, metrics.removedAt == nil,
      server.directory != nil || options.stopsOnCorruption
    else { return nil }
    guard !self.isOfSharedLog else {
      let mayStop = (try? await server.canStop(metrics.id))?.passes == true
      return mayStop ? StorageError(.corrupted, lost.message) : nil
    }
    let others = metrics.effectiveMembership.membership?.members.filter { $0.id != metrics.id }
    let survey = await PeerSurvey(
      of: (others?.map(\.address) ?? []) + self.leaders, as: server.member, by: server.transport)
    self.leaders = survey.leaders
    let finding = survey.finding(
      in: metrics.cluster, named: options.clusterName, without: metrics.id, peers: [])
    switch finding {
    case .majority: break
    case .noMajority: return nil
    case .leader:
      // After some timeouts without this server's responses, a leader's majority does not rest on it.
      guard since + options.configuration.electionTimeoutMax * 3 < now else { return nil }
    }
    return StorageError(.corrupted, lost.message)
  }
}

extension RaftServer {
  /// Lets the node of a standalone server repair its data from members and configured peers.
  func allowRepairs(of logStore: any LogStore) {
    let options = self.options
    let own = self.member.address.lowercased()
    let listed = ((try? options.peerAddresses()) ?? []).filter { $0 != own }
    var repair = RepairOptions(caller: self.transport, history: self.shared.repairs)
    repair.isEnabled = options.repairsCorruption
    repair.peers = { stored in
      let members = stored.map { options.relocation?.relocated($0) ?? $0 }
      let known = members.map { $0.address.lowercased() }
      return members.map { ($0.address, $0.id) }
        + listed.filter { !known.contains($0) }.map { ($0, nil) }
    }
    repair.onFailure = { [corruption] in if options.stopsOnCorruption { corruption.fulfill($0) } }
    self.node.allowRepairs(repair)
    guard !repair.isEnabled else { return }
    (logStore as? FileLogStore)?.reportDamage { [logger, onFailure = repair.onFailure] error in
      logger.log(.error, "corruption found", ["reason": error])
      onFailure(error)
    }
  }

  /// Warnings for operators about this server's past repairs, and about one that cannot proceed.
  var repairWarnings: [String] {
    let totals = self.shared.repairs.totals
    let done = totals.last.map {
      "repairs of corrupt data since its start: \(totals.count), the last of \($0); check its disk"
    }
    // While the server is starting, its readiness already reports the obstacle.
    return [self.node.identity == nil ? nil : self.node.repairObstacle, done].compactMap { $0 }
  }
}

extension RepairHistory {
  /// The counters of repairs, in the text format of Prometheus.
  var prometheusText: String {
    var page = PrometheusText()
    let totals = self.totals
    page.counter("raft_repairs_total", totals.count, "Repairs of corrupt data, in all groups.")
    page.counter("raft_repair_bytes_total", totals.byteCount, "Bytes that peers sent for repairs.")
    page.gauge("raft_repairs_waiting", totals.waitingCount, "Replicas that wait for a repair.")
    return page.text
  }
}
