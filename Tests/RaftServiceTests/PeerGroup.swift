import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftService
import RaftServing
import TestPace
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

/// Servers with directories and ports, of which the first three are the peers.
final class PeerGroup: Sendable {
  typealias Server = RaftServer<Entries>

  static let limit = Duration.seconds(30).patient

  let addresses: [String]
  let directory: String
  private let running = Guarded<[Int: (server: Server, end: Task<Void, any Error>)]>([:])
  private let records = Guarded<[NodeLogger.Record]>([])

  private init(in directory: String) throws {
    self.directory = directory
    self.addresses = try (0..<7).map { _ in "\(try ServerPlace(data: "").raft)" }
  }

  /// Calls the body with ready peers, or with none running, and stops all servers afterwards.
  static func with(
    starting count: Int = 3, _ configure: (inout ServerOptions) -> Void = { _ in },
    body: (PeerGroup) async throws -> Void
  ) async throws {
    let directory = try TemporaryFolder(prefix: "raft-service-tests-")
    defer { directory.remove() }
    let group = try PeerGroup(in: directory.path)
    var failure: (any Error)?
    do {
      for place in 0..<count { try await group.start(place, configure) }
      for place in 0..<count { try await group[place].waitUntilReady(within: Self.limit) }
      try await body(group)
    } catch {
      Issue.record("\(group.records.withLock { $0.suffix(30).map { $0.line(.text) } })")
      failure = error
    }
    for place in group.running.withLock({ $0.keys.sorted() }) { try await group.stop(place) }
    if let failure { throw failure }
  }

  subscript(place: Int) -> Server {
    get throws { try #require(self.running.withLock { $0[place]?.server }) }
  }

  /// Starts a server; one with a node ID has no peers.
  @discardableResult
  func start(
    _ place: Int, id: NodeID? = nil, _ configure: (inout ServerOptions) -> Void = { _ in },
    work: @escaping @Sendable (Server) async throws -> Void = { _ in
      _ = await Promise<Void>().value()
    }
  ) async throws -> Server {
    let (address, directory) = (self.addresses[place], "\(self.directory)/\(place)")
    let server =
      if let id {
        try await Server(id: id, machine: Entries(), at: address, in: directory) { _ in }
      } else {
        try await Server(Entries(), at: address, in: directory, peers: self.addresses.dropLast(4)) {
          $0.logger = NodeLogger { record in self.records.withLock { $0.append(record) } }
          configure(&$0)
        }
      }
    let end = Task { try await server.run { try await work(server) } }
    self.running.withLock { $0[place] = (server, end) }
    return server
  }

  func stop(_ place: Int, losingDisk: Bool = false) async throws {
    let (server, end) = try #require(self.running.withLock { $0.removeValue(forKey: place) })
    await server.shutdown()
    try await end.value
    guard losingDisk else { return }
    let path = "\(self.directory)/\(place)"
    try SystemFileSystem().rename(path, to: "\(path)-\(UInt64.random(in: 0...UInt64.max))")
  }

  func count(ofMessage message: String) -> Int {
    self.records.withLock { $0.count { $0.message == message } }
  }

  /// Waits until the server is not ready for this reason.
  func expect(_ place: Int, isNotReady reason: String) async throws {
    try await Self.until { try await self[place].readiness.description.contains(reason) }
    #expect(try await self[place].readiness.httpStatus == 503)
  }

  static func until(
    sourceLocation: SourceLocation = #_sourceLocation, _ condition: () async throws -> Bool
  ) async throws {
    let deadline = ContinuousClock.now + Self.limit
    while try await !condition() {
      try #require(ContinuousClock.now < deadline, sourceLocation: sourceLocation)
      _ = await Promise<Void>().value(within: .milliseconds(10))
    }
  }
}
