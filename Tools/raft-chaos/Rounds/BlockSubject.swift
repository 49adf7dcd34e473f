import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
import RaftService
import RaftServing

/// The data of a ``BlockTrial``: numbered writes, each of which is repeated until it is acknowledged.
protocol BlockSubject: Sendable {
  /// Whether the write was acknowledged.
  func write(_ number: Int) async -> Bool

  /// What a linearizable read at one server gets wrong about so many writes; `nil` if it fails.
  func errors(after count: Int, at server: ChaosServer) async -> [String]?
}

/// Overwrites the keys of `raft-kv` or of a host's groups in turn.
struct KeySubject: BlockSubject {
  private static let keyCount = 60

  let client: ServerClient

  private static func value(_ number: Int) -> String {
    String(repeating: "\(number) ", count: 20 + number * 37 % 300)
  }

  func write(_ number: Int) async -> Bool {
    let key = GroupServer.key(number % Self.keyCount)
    guard case .done = await self.client.set(key, Self.value(number), at: self.client.anybody)
    else { return false }
    return true
  }

  func errors(after count: Int, at server: ChaosServer) async -> [String]? {
    var errors: [String] = []
    for number in count - Self.keyCount..<count {
      let key = GroupServer.key(number % Self.keyCount)
      guard case .done(let found) = await self.client.read(key, .follower, at: server.location.api)
      else { return errors.isEmpty ? nil : errors }
      // The next write may be in doubt.
      guard found?.value != Self.value(number),
        number + Self.keyCount != count || found?.value != Self.value(count)
      else { continue }
      errors.append("write \(number) reads as '\(found?.value.prefix(12) ?? "nothing")'")
    }
    return errors
  }
}

/// Appends to the journal of an application.
struct JournalSubject<Machine: JournalMachine>: BlockSubject {
  let cluster: ChaosCluster
  private let writer = Guarded<RaftClient<Machine>?>(nil)

  init(cluster: ChaosCluster) { self.cluster = cluster }

  func write(_ number: Int) async -> Bool {
    let client = self.writer.withLock { client in
      client = client ?? (try? RaftClient(self.cluster.servers.map { "\($0.location.raft)" }))
      return client
    }
    let command = Machine.command(JournalEntry(kind: .cancel, write: number, timer: number))
    guard (try? await client?.write(command, key: "\(number)", within: .seconds(3))) == nil else {
      return true
    }
    // A recovery begins another cluster.
    await self.writer.withLock { $0.take() }?.close()
    return false
  }

  func errors(after count: Int, at server: ChaosServer) async -> [String]? {
    guard let client = try? RaftClient<Machine>(["\(server.location.raft)"]) else { return nil }
    let entries = try? await Machine.entries(1...count, by: client, .linearizable)
    await client.close()
    return entries.map { entries in
      entries.map(\.write) == Array(0..<count)
        ? [] : ["\(entries.count) of \(count) writes are read"]
    }
  }
}
