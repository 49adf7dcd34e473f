import RaftCommandLine
import RaftFileStore
import RaftFiles
import RaftServing
import Testing

@testable import RaftService

/// Hosts with directories and ports, numbered by their node IDs.
typealias HostGroup = ServerCluster<RaftHost<Entries>>

extension HostGroup {
  typealias Host = RaftHost<Entries>

  /// Calls the body with ready hosts, and stops all afterwards.
  static func with(
    _ count: Int = 3, _ configure: @escaping @Sendable (inout RaftHostOptions) -> Void = { _ in },
    body: (HostGroup) async throws -> Void
  ) async throws {
    try await self.run(addresses: count, configureHost: configure) { hosts in
      for id in 1...count { try await hosts.start(id) }
      try await hosts.waitUntilReady()
      try await body(hosts)
    }
  }

  func start(_ id: Int, moving moved: Member? = nil, prepare: (Host) -> Void = { _ in })
    async throws
  {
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
      $0.server.logger = self.logger
      ($0.server.drainTimeout, $0.store.reserveSize, $0.store.segmentSize) = (
        .seconds(2), 0, 64 << 10
      )
      $0.server.relocation = moved.map {
        Relocation([.init(from: self.addresses[Int($0.id.rawValue) - 1], to: $0)])
      }
      self.configureHost(&$0)
    }
    prepare(host)
    self.launch(host, as: id)
  }

  @discardableResult
  func write(_ number: Int, to name: String, at id: Int, key: String? = nil) async throws -> Int {
    try await self[id].group(name, within: Self.limit).write(number, key: key, within: Self.limit)
  }

  func read(_ name: String, at id: Int) async throws -> [Int] {
    try await self[id].group(name, within: Self.limit).read(within: Self.limit) { $0.numbers }
  }

  /// Waits until the statuses of the running hosts, by node ID, are as wanted.
  func until(sourceLocation: SourceLocation = #_sourceLocation, _ holds: ([HostStatus]) -> Bool)
    async throws
  {
    try await PeerGroup.until(sourceLocation: sourceLocation) {
      var statuses: [HostStatus] = []
      for id in self.numbers { statuses.append(try await self[id].status) }
      return holds(statuses)
    }
  }

  /// Flips a bit of this text in the log files of a stopped host.
  func corrupt(_ text: String, at id: Int) throws {
    let (files, logs) = (SystemFileSystem(), "\(self.directory)/\(id)/groups/log")
    for path in try files.names(in: logs).map({ "\(logs)/\($0)" }) {
      var bytes = try files.readFile(at: path)
      guard let range = bytes.firstRange(of: text.utf8) else { continue }
      bytes[range.lowerBound] ^= 1
      try files.replaceFile(at: path, with: bytes)
    }
  }

  func untilWellAndQuiescent(sourceLocation: SourceLocation = #_sourceLocation) async throws {
    try await self.until(sourceLocation: sourceLocation) {
      $0.allSatisfy { $0.readiness.passes && $0.problemCount == 0 && $0.awakeCount == 0 }
    }
  }
}

extension ServerCluster {
  /// Expects that the body throws a `ClusterError` of this kind.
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

/// Runs the body as the work of a single host, which shuts down after it.
func withSingleHost(
  _ machine: @escaping @Sendable (HostedReplica) throws -> Entries = { _ in Entries() },
  configure: (inout RaftHostOptions) -> Void = { $0.server.logger = NodeLogger { _ in } },
  body: @escaping @Sendable (RaftHost<Entries>) async throws -> Void
) async throws {
  let directory = try TemporaryDirectory(prefix: "raft-host-tests-")
  defer { directory.remove() }
  let address = "\(try ServerLocation(data: "").raft)"
  let host = try await RaftHost(
    at: address, in: directory.path, peers: [address], machine: machine, configure: configure)
  try await host.run { try await body(host) }
}

extension RaftHostOptions {
  /// Gives the hosts the zones with these letters, in the order of their addresses; the first are the peers.
  mutating func assign(zones: String, peers count: Int) {
    let index = self.server.peers.firstIndex(of: self.server.address) ?? 0
    self.server.zone = zones.map(String.init)[index]
    self.server.peers = Array(self.server.peers.prefix(count))
  }
}

extension Configuration {
  /// Lets tests of automatic changes, which wait for multiples of the election timeout, end soon.
  mutating func shortenElections() {
    (self.electionTimeoutMin, self.electionTimeoutMax) = (.milliseconds(400), .milliseconds(700))
  }
}
