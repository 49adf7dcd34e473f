import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// The clients of one cluster, with the ledger of their writes.
final class Clients: Sendable {
  /// The most servers that a cluster has.
  static let serversMax = 5

  let ledger = Ledger()
  let client: ServerClient
  /// The servers that run, whether they are ready or not.
  let addresses = Guarded<[SocketAddress]>([])
  private let label: String
  private let site: ChaosEnvironment

  init(of label: String, at site: ChaosEnvironment) {
    (self.label, self.site) = (label, site)
    self.client = ServerClient(http: site.http, writesAnywhere: true)
  }

  /// How many groups there are; raft-kv has one.
  var groups: Int { self.site.options.shared.groups ?? 1 }

  /// Writes a key that no other client of any cluster writes; returns whether that was acknowledged.
  @discardableResult
  func write(group: Int, at address: SocketAddress) async -> Bool {
    let key = GroupServer.key(self.site.uniqueNumber() * self.groups + group)
    let line = Ledger.Line(key: key, value: self.label)
    self.ledger.begin(line)
    let outcome = await self.client.set(line.key, line.value, at: address)
    self.ledger.note(line, outcome)
    return if case .done = outcome { true } else { false }
  }

  /// Tries one write in each group, at any server; returns the groups that did not acknowledge it.
  func write(groups: [Int]) async -> [Int] {
    await withTaskGroup(of: Int?.self) { tasks in
      for group in groups {
        tasks.addTask {
          guard let address = self.addresses.withLock({ $0.randomElement() }) else { return group }
          return await self.write(group: group, at: address) ? nil : group
        }
      }
      return await tasks.reduce(into: []) { $0 += $1.map { [$0] } ?? [] }.sorted()
    }
  }

  /// Writes while the body runs.
  func run(during body: () async throws -> Void) async throws(Failure) {
    let load = Task { await self.run() }
    let result = await outcome(of: body)
    load.cancel()
    await load.value
    try result.get()
  }

  /// Writes at each server until it is cancelled; three quarters of the groups stay idle.
  func run() async {
    await withDiscardingTaskGroup { tasks in
      for index in 0..<Self.serversMax {
        tasks.addTask {
          while !Task.isCancelled {
            if let address = self.addresses.withLock({ $0.dropFirst(index).first }) {
              await self.write(group: .random(in: 0...(self.groups - 1) / 4), at: address)
            }
            try? await ContinuousClock().sleep(for: .milliseconds(80))
          }
        }
      }
    }
  }

  /// The keys of a server's replicas by group, with all that was acknowledged before the call.
  func replicas(at address: SocketAddress) async -> [String: [String: ServerClient.StoredValue]]? {
    guard self.site.options.shared.groups == nil else { return await self.client.keys(at: address) }
    guard case .done = await self.client.read("any", .follower, at: address) else { return nil }
    return await self.client.listAll(at: address).map { ["g0": $0.keys] }
  }
}

extension Ledger {
  /// What is lost or foreign in any replica; the argument has the replicas of each group.
  func violations(inReplicas groups: [[[String: ServerClient.StoredValue]]]) -> [String] {
    let mark = self.mark
    for index in 0..<max(1, groups.map(\.count).max() ?? 0) {
      // A whole state, from one replica of each group.
      let keys = groups.compactMap { $0.dropFirst(index).first ?? $0.first }
        .reduce(into: [:]) { $0.merge($1) { first, _ in first } }
      let foreign = self.foreign(among: keys.keys).prefix(5).map {
        "\($0) is a foreign write, by a client of \(keys[$0]?.value ?? "")"
      }
      let found = foreign + self.violations(in: keys, from: mark, to: mark)
      if !found.isEmpty { return found }
    }
    return []
  }
}
