import RaftCommandLine
import RaftFileStore
import RaftFiles
import RaftServing
import RaftStoreTesting
@_exported import RaftTesting
@_exported import TestServers
import Testing

/// A list that shows every command that was applied, and how often.
struct Entries: SynchronousStateMachine, Codable {
  private(set) var numbers: [Int] = []

  static func validate(_ number: Int) throws {
    if number < 0 { throw CancellationError() }
  }

  mutating func apply(_ number: Int, in context: ApplyContext) -> Int {
    self.numbers.append(number)
    return self.numbers.count
  }
}

extension TestCluster where Server == RaftServer<Entries> {
  /// Starts a server that has a node ID instead of peers.
  @discardableResult
  func start(_ number: Int, alone node: NodeID) async throws -> Server {
    try await self.start(number, as: node) { $0.peers = [] }
  }

  /// Waits until the server is not ready for this reason.
  func expect(_ number: Int, isNotReady reason: String, file: String = #fileID, line: Int = #line)
    async throws
  {
    try await self.wait(file: file, line: line) {
      try await self[number].readiness.description.contains(reason)
    }
    #expect(try await self[number].readiness.httpStatus == 503)
  }
}

extension RaftHost<Entries> {
  @discardableResult
  func write(_ number: Int, to name: String, key: String? = nil) async throws -> Int {
    let limit = LoopbackSite.limit
    return try await self.group(name, within: limit).write(number, key: key, within: limit)
  }

  func read(_ name: String) async throws -> [Int] {
    let limit = LoopbackSite.limit
    return try await self.group(name, within: limit).read(within: limit) { $0.numbers }
  }
}

typealias Hosts = TestCluster<RaftHost<Entries>>

extension Hosts {
  /// Runs a test on so many hosts, which are ready unless the test starts them itself.
  ///
  /// A group with a name such as "broken at 2 and 3" gets no machine on these hosts.
  static func with(
    _ count: Int = 3, areStarted: Bool = true,
    _ configure: @escaping @Sendable (inout RaftHostOptions) -> Void = { _ in },
    prepare: (@Sendable (Server) -> Void)? = nil, body: @Sendable (Self) async throws -> Void
  ) async throws {
    try await self.stageHosts(peers: count) { replica in
      guard replica.group.hasPrefix("broken at"),
        replica.group.contains(where: { replica.directory.contains("/\($0)/groups/") })
      else { return Entries() }
      throw CancellationError()
    } configure: {
      ($1.server.drainTimeout, $1.store.segmentSize) = (.seconds(2), 64 << 10)
      configure(&$1)
    } prepare: {
      prepare?($0)
    } body: { hosts in
      for number in 1...count where areStarted { try await hosts.start(number) }
      try await hosts.waitUntilReady()
      try await hosts.until { $0.allSatisfy { $0.present.count == count } }
      try await body(hosts)
    }
  }

  @discardableResult
  func write(_ number: Int, to name: String, at id: Int, key: String? = nil) async throws -> Int {
    try await self[id].write(number, to: name, key: key)
  }

  func read(_ name: String, at id: Int) async throws -> [Int] {
    try await self[id].read(name)
  }

  /// Waits until the statuses of the running hosts, in their order, are as wanted.
  func until(file: String = #fileID, line: Int = #line, _ holds: ([HostStatus]) -> Bool)
    async throws
  {
    try await self.wait(file: file, line: line) {
      var statuses: [HostStatus] = []
      for id in self.running { statuses.append(try await self[id].status) }
      return holds(statuses)
    }
  }

  func untilWellAndQuiescent(file: String = #fileID, line: Int = #line) async throws {
    try await self.until(file: file, line: line) {
      $0.allSatisfy { $0.readiness.passes && $0.problemCount == 0 && $0.awakeCount == 0 }
    }
  }

  /// Flips a bit of this text in the log files of a stopped host.
  func corrupt(_ text: String, at id: Int) throws {
    let (files, logs) = try (self.disk(id), "\(self.directory(id))/groups/log")
    for path in try files.names(in: logs).map({ "\(logs)/\($0)" }) where path.hasSuffix(".log") {
      try files.removeParity(of: path)
      var bytes = try files.readFile(at: path)
      guard let range = bytes.firstRange(of: text.utf8) else { continue }
      bytes[range.lowerBound] ^= 1
      try files.replaceFile(at: path, with: bytes)
    }
  }
}

/// Runs the body as the work of a single host in a real directory, which shuts down after it.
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
