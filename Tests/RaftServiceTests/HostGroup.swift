import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftServing
import TestPace
import Testing

@testable import RaftService

/// Hosts with directories and ports, numbered by their node IDs.
final class HostGroup: Sendable {
  typealias Host = RaftHost<Entries>

  static let limit = PeerGroup.limit

  let directory: String
  private let addresses: [String]
  private let configure: @Sendable (inout RaftHostOptions) -> Void
  private let running = Guarded<[Int: (host: Host, end: Task<Void, any Error>)]>([:])
  private let records = Guarded<[NodeLogger.Record]>([])

  private init(
    _ count: Int, in directory: String,
    _ configure: @escaping @Sendable (inout RaftHostOptions) -> Void
  ) throws {
    (self.directory, self.configure) = (directory, configure)
    self.addresses = try (0..<count).map { _ in "\(try ServerPlace(data: "").raft)" }
  }

  /// Calls the body with ready hosts, and stops all afterwards.
  static func with(
    _ count: Int = 3, _ configure: @escaping @Sendable (inout RaftHostOptions) -> Void = { _ in },
    body: (HostGroup) async throws -> Void
  ) async throws {
    let directory = try TemporaryFolder(prefix: "raft-host-tests-")
    defer { directory.remove() }
    let hosts = try HostGroup(count, in: directory.path, configure)
    var failure: (any Error)?
    do {
      for id in 1...count { try await hosts.start(id) }
      for id in 1...count { try await hosts[id].waitUntilReady(within: Self.limit) }
      try await body(hosts)
    } catch {
      Issue.record("\(hosts.records.withLock { $0.suffix(30).map { $0.line(.text) } })")
      failure = error
    }
    for id in hosts.running.withLock({ $0.keys.sorted() }) { try await hosts.stop(id) }
    if let failure { throw failure }
  }

  subscript(id: Int) -> Host {
    get throws { try #require(self.running.withLock { $0[id]?.host }) }
  }

  func start(_ id: Int, moving moved: Member? = nil) async throws {
    var addresses = self.addresses
    if let moved { addresses[Int(moved.id.rawValue) - 1] = moved.address }
    let host = try await Host(
      at: addresses[id - 1], in: "\(self.directory)/\(id)", peers: addresses
    ) { replica in
      if replica.group.hasPrefix("broken at"), replica.group.contains("\(id)") {
        throw CancellationError()
      }
      return Entries()
    } configure: {
      $0.server.logger = NodeLogger { record in self.records.withLock { $0.append(record) } }
      ($0.server.drainTimeout, $0.store.reserveSize, $0.store.segmentSize) = (
        .seconds(2), 0, 64 << 10
      )
      $0.server.relocation = moved.map {
        Relocation([.init(from: self.addresses[Int($0.id.rawValue) - 1], to: $0)])
      }
      self.configure(&$0)
    }
    let end = Task { try await host.run() }
    self.running.withLock { $0[id] = (host, end) }
  }

  func stop(_ id: Int, losingDisk: Bool = false) async throws {
    let (host, end) = try #require(self.running.withLock { $0.removeValue(forKey: id) })
    await host.shutdown()
    try await end.value
    if losingDisk { try SystemFileSystem().removeAll("\(self.directory)/\(id)") }
  }

  @discardableResult
  func write(_ number: Int, to name: String, at id: Int, key: String? = nil) async throws -> Int {
    try await self[id].group(name, within: Self.limit).write(number, key: key, within: Self.limit)
  }

  func read(_ name: String, at id: Int) async throws -> [Int] {
    try await self[id].group(name, within: Self.limit).read(within: Self.limit) { $0.numbers }
  }

  func count(ofMessage message: String) -> Int {
    self.records.withLock { $0.count { $0.message == message } }
  }

  /// Waits until the statuses of the running hosts, by node ID, are as wanted.
  func until(sourceLocation: SourceLocation = #_sourceLocation, _ holds: ([HostStatus]) -> Bool)
    async throws
  {
    try await PeerGroup.until(sourceLocation: sourceLocation) {
      var statuses: [HostStatus] = []
      for id in self.running.withLock({ $0.keys.sorted() }) {
        statuses.append(try await self[id].status)
      }
      return holds(statuses)
    }
  }

  func untilWellAndSilent(sourceLocation: SourceLocation = #_sourceLocation) async throws {
    try await self.until(sourceLocation: sourceLocation) {
      $0.allSatisfy { $0.readiness.passes && $0.problemCount == 0 && $0.awakeCount == 0 }
    }
  }

  func expect(
    _ kind: ClusterError.Kind, sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Void
  ) async {
    let error = await #expect(throws: ClusterError.self, sourceLocation: sourceLocation) {
      try await body()
    }
    #expect(error?.kind == kind, sourceLocation: sourceLocation)
  }
}
